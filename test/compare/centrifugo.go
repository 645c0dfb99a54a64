//go:build linux

package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// centrifugoConfig selects the in-memory engine without history, and turns off the reporting of usage statistics.
const centrifugoConfig = `{
	"http_server": {"address": "127.0.0.1", "port": %d}, "http_api": {"key": "compare"},
	"client": {"token": {"hmac_secret_key": "compare"}}, "channel": {"without_namespace": {"allow_subscribe_for_client": true}},
	"log": {"level": "warn"}, "usage_stats": {"disabled": true}
}`

func startCentrifugo(ctx context.Context, r *run) (*server, error) {
	n, err := r.startPeer(ctx, "centrifugo", "centrifugo.json",
		strings.Replace(centrifugoConfig, `"port"`, r.withTLS(`"tls": {"enabled": true, "cert_pem": %q, "key_pem": %q}, `)+`"port"`, 1))
	post := func(user int, payload []byte) (path, header, body string) {
		return "/api/publish", "X-API-Key: compare", fmt.Sprintf(`{"channel":%q,"data":%s}`, topic(user), payload)
	}
	return &server{nodes: n, speak: func() protocol { return new(centrifuge) }, post: post, postsAll: true}, err
}

// centrifuge is Centrifugo's client protocol in protobuf.
type centrifuge struct{ webSocket }

// Field numbers of Centrifugo's Command and Reply messages.
const (
	commandID, commandConnect, commandSubscribe      = 1, 4, 5
	replyID, replyPush, replyConnect, replySubscribe = 1, 4, 5, 6
)

// appendCommand appends a length-prefixed command whose request has the texts as its first fields.
func appendCommand(b []byte, id int, kind protowire.Number, texts ...string) []byte {
	var request []byte
	for i, text := range texts {
		request = protowire.AppendString(protowire.AppendTag(request, protowire.Number(i+1), protowire.BytesType), text)
	}
	m := protowire.AppendVarint(protowire.AppendTag(nil, commandID, protowire.VarintType), uint64(id))
	return protowire.AppendBytes(b, protowire.AppendBytes(protowire.AppendTag(m, kind, protowire.BytesType), request))
}

func (p *centrifuge) open(c *conn) {
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":%q}`, topic(c.user)))
	mac := hmac.New(sha256.New, []byte("compare"))
	mac.Write([]byte(token))
	p.upgrade(c, "/connection/websocket", "centrifuge-protobuf", appendCommand(nil, 1, commandConnect, token+"."+encode(mac.Sum(nil))))
}

// ping sends a WebSocket ping, since Centrifugo's own protocol has none for clients.
func (*centrifuge) ping(c *conn) { c.frame(wsPing, nil) }

func (p *centrifuge) next(c *conn, in []byte) (int, error) {
	return p.unframe(c, in, func(c *conn, m []byte) error { return eachReply(c, m, p.onReply) })
}

// eachReply passes the length-prefixed replies of a message to onReply.
func eachReply(c *conn, m []byte, onReply func(*conn, []byte) error) (err error) {
	for len(m) > 0 && err == nil {
		reply, n := protowire.ConsumeBytes(m)
		if n < 0 {
			return protowire.ParseError(n)
		}
		m, err = m[n:], onReply(c, reply)
	}
	return err
}

func (p *centrifuge) onReply(c *conn, reply []byte) error {
	switch field, _, n := protowire.ConsumeField(reply); {
	case len(reply) == 0: // a ping
		c.frame(wsBinary, []byte{0})
	case field == replyID:
		return p.onReply(c, reply[n:])
	case field == replyPush:
		return c.receive(c.user, reply, c.now)
	case field == replyConnect:
		var list []byte
		for i, u := range c.watchedBy(c.user) {
			list = appendCommand(list, i+2, commandSubscribe, topic(u))
		}
		if c.confirm(1); list != nil {
			c.frame(wsBinary, list)
		}
	case field == replySubscribe:
		c.confirm(1)
	default:
		return fmt.Errorf("got %q", reply)
	}
	return nil
}
