package native

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/actors"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/internal/directory/groupcount"
	"rollcall/messages"
	"rollcall/presence"
)

// groupFields are the fields of the frames watchGroup and unwatchGroup.
type groupFields struct {
	Watch          string   `json:"watch"`
	Group          string   `json:"group"`
	Offset         int      `json:"offset"`
	Size           int      `json:"size"`
	Availabilities []string `json:"availabilities"`
	Locations      []string `json:"locations"`
}

func groupFieldsOf(m *messages.WatchGroup) groupFields {
	return groupFields{m.GetWatch(), m.GetGroup(), int(m.GetOffset()), int(m.GetSize()), m.GetAvailabilities(), m.GetLocations()}
}

func (g *groupFields) request() (r actors.GroupRequest, err error) {
	r = actors.GroupRequest{Name: g.Watch, Group: g.Group, Window: groupcount.Window{Offset: g.Offset, Size: g.Size}}
	if r.Window.Availability, err = parseFilter("availabilities", g.Availabilities, groupcount.Availabilities, presence.ParseAvailability); err != nil {
		return r, err
	}
	r.Window.Location, err = parseFilter("locations", g.Locations, groupcount.Locations, presence.ParseLocationType)
	return r, err
}

// parseFilter parses a list of the names of an enumeration that has count values. It drops repeated names.
func parseFilter[T ~uint8](field string, names []string, count int, parse func(string) (T, error)) (values []T, err error) {
	var seen uint64
	for _, name := range names {
		v, err := parse(name)
		if err != nil {
			all := make([]T, count)
			for i := range all {
				all[i] = T(i)
			}
			return nil, messages.ErrBadRequest.With(fmt.Sprintf("%s: %.32q is none of %v", field, name, all))
		}
		if seen&(1<<v) == 0 {
			values, seen = append(values, v), seen|1<<v
		}
	}
	return values, nil
}

func (s *stream) watchGroup(f *frame) error {
	id := s.lease.identity()
	if err := front.MayReadDirectory(id); err != nil {
		return err
	}
	r, err := f.request()
	if err != nil {
		return err
	}
	if s.groups == nil {
		s.groups = s.api.front.Actors.NewGroupViewer(front.Viewer(id), s)
	}
	if err := s.groups.Watch(r); err != nil {
		return err
	}
	s.done(f.ID)
	return nil
}

func (s *stream) unwatchGroup(f *frame) error {
	if f.Watch == "" {
		return messages.ErrBadRequest.With("watch: name the watch that should end")
	}
	if s.groups != nil {
		s.groups.Unwatch(f.Watch)
	}
	s.done(f.ID)
	return nil
}

// maxGroupBacklog is the number of unwritten bytes above which group frames are held back. It is low enough that the
// outbox still has room for presence batches after the largest group frame.
const maxGroupBacklog = 16 << 10

// Ready implements actors.GroupConn.
func (s *stream) Ready() bool { return s.ws.Buffered() <= maxGroupBacklog }

// SetSeesOthers records whether the connection's user may see other users' presence in group watches.
func (s *stream) SetSeesOthers(sees bool) { s.seesNobody.Store(!sees) }

// SeesNobody implements actors.GroupConn.
func (s *stream) SeesNobody() bool { return s.seesNobody.Load() }

// EncodeMember implements actors.GroupConn.
func (s *stream) EncodeMember(p *messages.PersonJSON, state *presence.State) []byte {
	return s.codec.member(p, state)
}

// SendGroup implements actors.GroupConn.
func (s *stream) SendGroup(f *actors.GroupFrame) {
	s.meter.Add(usage.Deliveries, max(len(f.Members), 1))
	s.send(func(b []byte) []byte { return s.codec.group(b, f) })
}

// byName returns counts under the names of the enumeration that indexes them.
func byName[T interface {
	~uint8
	fmt.Stringer
}](counts []int32) map[string]uint32 {
	named := make(map[string]uint32, len(counts))
	for i, n := range counts {
		named[T(i).String()] = uint32(n)
	}
	return named
}

// A member's presence has version 0. A real version would tell a viewer when the member has blocked somebody.

func (jsonCodec) member(p *messages.PersonJSON, s *presence.State) []byte {
	return plain(messages.GroupMemberJSON{Person: *p, Presence: messages.Item(p.User, 0, *s)})
}

func (jsonCodec) group(b []byte, f *actors.GroupFrame) []byte {
	if f.Err != nil {
		return appendTyped(b, "group", struct {
			Watch string          `json:"watch"`
			Error front.ErrorBody `json:"error"`
		}{f.Name, front.Body(messages.ErrorOf(f.Err))})
	}
	members := make([]json.RawMessage, len(f.Members))
	for i, m := range f.Members {
		members[i] = m
	}
	return appendTyped(b, "group", struct {
		Watch     string            `json:"watch"`
		Complete  bool              `json:"complete,omitempty"`
		Total     int               `json:"total"`
		Counts    map[string]uint32 `json:"counts"`
		Locations map[string]uint32 `json:"locations"`
		Matching  int               `json:"matching"`
		Offset    int               `json:"offset"`
		Pending   int               `json:"pending"`
		Order     []string          `json:"order,omitzero"`
		Members   []json.RawMessage `json:"members,omitempty"`
	}{
		f.Name, f.Complete, f.Total, byName[presence.Availability](f.Availability[:]), byName[presence.LocationType](f.Location[:]),
		f.Matching, f.Offset, f.Pending, f.Order, members,
	})
}

func (protoCodec) member(p *messages.PersonJSON, s *presence.State) []byte {
	return encoded(messages.ProtoMember(p, messages.ProtoItem(p.User, 0, *s)))
}

// Field numbers from messages/wire.proto, for assembling a group's frame from members that are already encoded.
const (
	fieldFrameGroup   = 130
	fieldGroupMembers = 11
)

func (protoCodec) group(b []byte, f *actors.GroupFrame) []byte {
	m := &messages.GroupView{Watch: f.Name}
	if f.Err != nil {
		e := messages.ErrorOf(f.Err)
		m.Error = &messages.Failure{Code: e.Code, Text: e.Text, RetryAfterMs: e.RetryAfterMS()}
	} else {
		m.Complete, m.Total, m.Matching, m.Offset, m.Pending = f.Complete, uint32(f.Total), uint32(f.Matching), uint32(f.Offset), uint32(f.Pending)
		m.Counts, m.Locations = byName[presence.Availability](f.Availability[:]), byName[presence.LocationType](f.Location[:])
	}
	if f.Order != nil {
		m.Order = &messages.GroupOrder{Users: f.Order}
	}
	view := encoded(m)
	for _, member := range f.Members {
		view = protowire.AppendBytes(protowire.AppendTag(view, fieldGroupMembers, protowire.BytesType), member)
	}
	return protowire.AppendBytes(protowire.AppendTag(b, fieldFrameGroup, protowire.BytesType), view)
}
