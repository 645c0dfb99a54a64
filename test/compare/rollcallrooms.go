//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rollcall/client/connstate"
	"rollcall/internal/clientrules"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/messages"
)

const (
	roomTenant = "00000001-7e57-4000-8000-000000000001"
	fullWindow = 200
)

func roomNodeOf(program string) func(context.Context, *run) (*server, error) {
	return func(ctx context.Context, r *run) (*server, error) {
		c := target.Config{Command: []string{program}, Sockets: len(r.crowd.members), Issuer: r.crowd.issuer.url}
		nodes, err := r.startFleet(ctx, c, roomTenant)
		return &server{nodes: nodes, visit: func(m *member) visitor { return &nativeVisitor{member: m} }}, err
	}
}

// nativeVisitor is a member of a room at Rollcall. Like the SDKs it publishes its device, pings, and resumes its session.
type nativeVisitor struct {
	webSocket
	member       *member
	token, grant string
	session      connstate.Session
	state        connstate.Conn
}

// The ids of requests.
const publishID, roomID = 1, 2

func (*nativeVisitor) send(c *conn, f *messages.ClientFrame) { c.frame(wsBinary, encode(c, f)) }

// sign returns a token that allows only the given rooms.
func (p *nativeVisitor) sign(c *conn, rooms []string) string {
	return p.member.crowd.issuer.sign(c, map[string]any{
		"tid": roomTenant, "oid": p.member.guid, "scp": "Presence.Read Presence.ReadWrite", "sees": map[string]any{"rooms": rooms},
	})
}

func (p *nativeVisitor) open(c *conn) {
	if p.member.conn = c; p.token == "" {
		p.token, p.grant = p.sign(c, []string{}), p.sign(c, []string{roomName(p.member.room)})
	}
	p.state = connstate.Conn{Session: &p.session}
	hello := &messages.Hello{Token: p.token, Endpoint: "compare", Device: "Web", LazyAcks: true, UnstoredList: true}
	p.upgrade(c, "/v1/stream", socket.Subprotocol, encode(c, p.state.Hello(hello)))
}

func (p *nativeVisitor) enter(c *conn) {
	p.grant = p.sign(c, []string{roomName(p.member.room)})
	p.sendTyping(c)
}

// sendTyping sends the whole entry, since the protocol has no frame for typing alone.
func (p *nativeVisitor) sendTyping(c *conn) {
	m, size := p.member, uint32(fullWindow)
	if m.crowd.counts {
		size = 0
	}
	entry := &messages.EnterRoom{Room: roomName(m.room), Size: &size, Data: m.data, Typing: m.typing, Grant: p.grant}
	p.send(c, &messages.ClientFrame{Id: roomID, Frame: &messages.ClientFrame_EnterRoom{EnterRoom: entry}})
}

func (p *nativeVisitor) leave(c *conn, room int) {
	p.send(c, &messages.ClientFrame{Id: roomID, Frame: &messages.ClientFrame_LeaveRoom{LeaveRoom: &messages.LeaveRoom{Room: roomName(room)}}})
}

func (p *nativeVisitor) ping(c *conn) { p.send(c, p.state.Ping(c.now)) }

func (p *nativeVisitor) next(c *conn, in []byte) (int, error) { return p.unframe(c, in, p.onMessage) }

func (p *nativeVisitor) onMessage(c *conn, m []byte) error {
	f := new(messages.ServerFrame)
	c.delivered++
	switch err := f.UnmarshalVT(m); {
	case err != nil:
		return err
	case f.GetError() != nil || f.GetRoom().GetError() != nil:
		return fmt.Errorf("got %v", f)
	case f.GetRoom() != nil:
		return p.onRoom(f.GetRoom())
	case p.state.Receive(f, c.now).Welcomed():
		if !f.GetWelcome().Resumed {
			device := &messages.SourcePublish{Source: "client", Availability: "Available", Activity: "Available"}
			p.send(c, &messages.ClientFrame{Id: publishID, Frame: &messages.ClientFrame_Publish{Publish: device}})
		}
		p.sendTyping(c)
		c.startPinger(clientrules.PingAfter, c.now)
	case f.GetDone() != nil:
		if c.pinger.life.Reply(c.now); f.Id == publishID {
			c.confirm(1)
		}
	}
	return nil
}

func guidOf(mri string) string { return strings.TrimPrefix(mri, "8:orgid:") }

func (p *nativeVisitor) onRoom(f *messages.RoomView) error {
	m, w := p.member, p.member.crowd
	if f.Room != roomName(m.room) || !f.Complete && !m.view.loaded() {
		return nil
	}
	listed := map[int]bool{}
	for _, shown := range f.Members {
		u, err := w.identify(guidOf(shown.User), shown.Data)
		if err != nil {
			return err
		}
		listed[u] = true
	}
	if f.Complete {
		m.load(listed)
	}
	for u := range listed {
		m.show(u, true)
	}
	for _, mri := range f.Left {
		m.show(w.users[guidOf(mri)], false)
	}
	for u := range m.view.typing {
		m.showTyping(u, slices.ContainsFunc(f.Typing, func(x *messages.RoomMember) bool { return guidOf(x.User) == w.members[u].guid }))
	}
	for _, typist := range f.Typing {
		m.showTyping(w.users[guidOf(typist.User)], true)
	}
	m.view.total = int(f.Total)
	return nil
}
