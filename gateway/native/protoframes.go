package native

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/actors/endpoint"
	"rollcall/gateway/front"
	"rollcall/gateway/lenientjson"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
	"rollcall/presence"
)

// protoCodec implements the subprotocol rollcall.v1.proto.
type protoCodec struct{ names *userNames }

func (protoCodec) op() wsconn.Op { return wsconn.Binary }

// pingSize counts the tags of the ping and of its number, the ping's length, and two bytes of the number.
func (protoCodec) pingSize() int { return 5 }

// errBadFrame is returned for a binary frame that is not a valid ClientFrame.
var errBadFrame = lenientjson.ErrBadJSON.With("the frame is not a ClientFrame")

func (protoCodec) decode(payload []byte, f *frame) error {
	var m messages.ClientFrame
	if m.UnmarshalVT(payload) != nil {
		return errBadFrame
	}
	f.ID, f.SentAt = m.Id, m.SentAt
	switch x := m.Frame.(type) {
	case *messages.ClientFrame_Hello:
		f.Type, f.Token, f.Endpoint = typeHello, x.Hello.GetToken(), x.Hello.GetEndpoint()
		f.Device, f.Session, f.Ack = x.Hello.GetDevice(), x.Hello.GetSession(), x.Hello.GetAck()
		f.LazyAcks, f.Unstored, f.Movable = x.Hello.GetLazyAcks(), x.Hello.GetUnstoredList(), x.Hello.GetMovable()
		f.Notices = x.Hello.GetChangeNotices()
		f.Availability, f.Activity, f.IdleMS = x.Hello.GetAvailability(), x.Hello.GetActivity(), x.Hello.IdleMs
		f.WatchList = wholeList(x.Hello.GetWatchList())
	case *messages.ClientFrame_Publish:
		f.Type, f.Source = typePublish, source(x.Publish)
	case *messages.ClientFrame_Watch:
		f.Type, f.Add, f.Remove, f.Replace = typeWatch, x.Watch.GetAdd(), x.Watch.GetRemove(), x.Watch.GetReplace()
		f.WatchList = wholeList(x.Watch.GetWatchList())
	case *messages.ClientFrame_WatchGroup:
		f.Type, f.groupFields = typeWatchGroup, groupFieldsOf(x.WatchGroup)
	case *messages.ClientFrame_UnwatchGroup:
		f.Type, f.Watch = typeUnwatchGroup, x.UnwatchGroup.GetWatch()
	case *messages.ClientFrame_EnterRoom:
		f.setEnterRoom(x.EnterRoom)
	case *messages.ClientFrame_LeaveRoom:
		f.Type, f.Room = typeLeaveRoom, x.LeaveRoom.GetRoom()
	case *messages.ClientFrame_Ack:
		f.Type, f.Seq = typeAck, x.Ack.GetSeq()
	case *messages.ClientFrame_Ping:
		f.Type, f.Seq, f.Quiet = typePing, x.Ping.GetSeq(), x.Ping.GetQuiet()
	case *messages.ClientFrame_Activity:
		active := x.Activity.GetActive()
		f.Type, f.Active, f.Asleep = typeActivity, &active, x.Activity.GetAsleep()
		f.BackgroundMS = x.Activity.GetBackgroundMs()
	case *messages.ClientFrame_Token:
		f.Type, f.Token = typeToken, x.Token.GetToken()
	case *messages.ClientFrame_Bye:
		f.Type = typeBye
	default:
		return errBadFrame
	}
	return nil
}

// wholeList returns the users of a list. The result is nil only if there is no list.
func wholeList(list *messages.WatchList) []string {
	if list == nil {
		return nil
	}
	return append([]string{}, list.Users...)
}

// maxDuration caps a client's duration so that it cannot overflow time.Duration. No source may last this long.
const maxDuration = 10_000 * 24 * time.Hour

// source converts a protobuf publish to the form of a JSON publish, so that the same code validates both.
func source(m *messages.SourcePublish) front.Source {
	s := front.Source{
		Source: m.GetSource(), Key: m.GetKey(), Clear: m.GetClear(),
		Availability: m.GetAvailability(), Activity: m.GetActivity(), ShowEnd: m.GetShowEnd(),
		Note: m.GetNote().GetContent(), Pinned: m.GetNote().GetPinned(),
		Parties: int(m.GetCall().GetParties()), Presenting: m.GetCall().GetPresenting(),
		LocationType: m.GetLocationType(), PlaceID: m.GetPlaceId(), User: m.GetUser(), IdleMS: m.IdleMs,
		WithoutDevice: m.GetWithoutDevice(), EndsWithDay: m.GetEndsWithDay(),
		Start: messages.TimeJSON(m.GetStart()), End: messages.TimeJSON(m.GetEnd()), FirstDay: m.GetFirstDay(), LastDay: m.GetLastDay(),
	}
	if data := m.GetNote().GetData(); data != "" {
		s.Data = []byte(data)
	}
	switch ms := m.GetDurationMs(); {
	case ms > 0:
		s.Lasting = time.Duration(min(ms, maxDuration.Milliseconds())) * time.Millisecond
	case ms < 0:
		s.Duration = presence.FormatDuration(0) // validation rejects a zero duration, so a negative one fails too
	}
	for _, e := range m.GetCalendar().GetEntries() {
		s.Entries = append(s.Entries, front.Entry{
			Kind: front.Word(presence.EntryKind(e.GetKind()).String()), Start: front.At(e.GetStart()),
			End: front.At(e.GetEnd()), OpenEnd: e.GetOpenEnd(), Message: front.Word(e.GetMessage()),
		})
	}
	return s
}

func (protoCodec) welcome(b []byte, w *welcome) []byte {
	return appendFrame(b, &messages.ServerFrame{Time: w.Time, Frame: &messages.ServerFrame_Welcome{Welcome: &messages.Welcome{
		Endpoint: w.Endpoint, Session: w.Session, Url: w.URL, Resumed: w.Resumed, User: w.User, UserName: w.UserName,
		PingMs: w.PingMS, MaxMessage: uint32(w.MaxMessage), Watching: uint32(w.Watching), LazyAcks: w.LazyAcks,
		UnstoredList: w.Unstored, MaxRooms: uint32(w.MaxRooms), PingAfterMs: w.PingAfterMS, IdlePingAfterMs: w.IdlePingAfterMS,
		Present: w.Present,
	}}})
}

// Field numbers from messages/wire.proto, for assembling batches from items that are already encoded.
const (
	fieldFrameBatch = 5
	fieldBatchSeq   = 1
	fieldBatchItems = 2
	fieldItemName   = 13
)

func (c protoCodec) batch(b []byte, seq uint64, viewer presence.TenantID, updates []*endpoint.Update) []byte {
	names := c.names.current()
	size := protowire.SizeTag(fieldBatchSeq) + protowire.SizeVarint(seq)
	for _, u := range updates {
		size += protowire.SizeTag(fieldBatchItems) + protowire.SizeBytes(len(namedProto(u, viewer, names)))
	}
	b = protowire.AppendTag(b, fieldFrameBatch, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))
	b = protowire.AppendTag(b, fieldBatchSeq, protowire.VarintType)
	b = protowire.AppendVarint(b, seq)
	for _, u := range updates {
		b = protowire.AppendTag(b, fieldBatchItems, protowire.BytesType)
		b = protowire.AppendBytes(b, namedProto(u, viewer, names))
	}
	return b
}

func (protoCodec) done(b []byte, id, now uint64, a *endpoint.Answer, r remarks) []byte {
	return appendFrame(b, &messages.ServerFrame{Id: id, Time: now, Frame: &messages.ServerFrame_Done{Done: &messages.Done{
		Version: a.Version, Refused: a.Refused, Watching: uint32(a.Watching), Durability: uint32(a.Copies), Unknown: r.Unknown, Ids: r.IDs,
	}}})
}

func (protoCodec) failure(b []byte, id, now uint64, e *messages.Error, users ...string) []byte {
	return appendFrame(b, &messages.ServerFrame{Id: id, Time: now, Frame: &messages.ServerFrame_Error{Error: &messages.Failure{
		Code: e.Code, Text: e.Text, RetryAfterMs: e.RetryAfterMS(), Users: users,
	}}})
}

func (protoCodec) notice(b []byte, n notice) []byte {
	return appendFrame(b, &messages.ServerFrame{Frame: &messages.ServerFrame_Notice{Notice: &messages.Notice{
		Code: n.Code, AfterMs: n.AfterMS, Url: n.URL, DelayMs: n.DelayMS,
	}}})
}

func (protoCodec) changed(b []byte, kinds []string) []byte {
	return appendFrame(b, &messages.ServerFrame{Frame: &messages.ServerFrame_Changed{Changed: &messages.Changed{Kinds: kinds}}})
}

var protoPong = encoded(&messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{}}})

func (protoCodec) pong(b []byte, pingAfter time.Duration) []byte {
	if pingAfter == 0 {
		return append(b, protoPong...)
	}
	return appendFrame(b, &messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: pingAfter.Milliseconds()}}})
}

func appendFrame(b []byte, m *messages.ServerFrame) []byte { return append(b, encoded(m)...) }

func encoded(m interface{ MarshalVT() ([]byte, error) }) []byte {
	b, err := m.MarshalVT()
	if err != nil {
		panic(err) // a message without required fields cannot fail to encode
	}
	return b
}
