package native

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
	"rollcall/presence"
)

// jsonCodec implements the subprotocol rollcall.v1.json.
type jsonCodec struct{ names *userNames }

func (jsonCodec) op() wsconn.Op { return wsconn.Text }

func (jsonCodec) pingSize() int { return len(`{"type":"ping","seq":123456}`) }

func (jsonCodec) decode(payload []byte, into *frame) error {
	if kind, seq := upkeep(payload); kind != "" {
		into.Type, into.Seq = kind, seq
		return nil
	}
	err := front.Decode(payload, into)
	if err == nil {
		err = into.swapped()
	}
	if errors.Is(err, messages.ErrBadRequest) {
		into.misspelled, err = err, nil // a wrong field name does not count as an unreadable frame
	}
	if err != nil && into.ID == 0 {
		into.ID = requestID(payload)
	}
	return err
}

// requestID returns the id of a refused frame, so that its sender does not wait for the answer in vain.
func requestID(payload []byte) (id uint64) {
	var f struct{ ID json.RawMessage }
	if json.Unmarshal(payload, &f) != nil || front.Decode(f.ID, &id) != nil {
		return 0
	}
	return id
}

// upkeep is a fast path that parses a ping or an acknowledgement as the SDKs write it, without the JSON decoder. For any
// other payload kind is empty.
func upkeep(payload []byte) (kind string, seq uint64) {
	if string(payload) == `{"type":"ping"}` {
		return typePing, 0
	}
	kind = typeAck
	rest, ok := bytes.CutPrefix(payload, []byte(`{"type":"ack","seq":`))
	if !ok {
		kind = typePing
		rest, ok = bytes.CutPrefix(payload, []byte(`{"type":"ping","seq":`))
	}
	digits, closed := bytes.CutSuffix(rest, []byte("}"))
	if !ok || !closed || len(digits) == 0 || len(digits) > 18 || digits[0] == '0' {
		return "", 0
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return "", 0
		}
		seq = seq*10 + uint64(c-'0')
	}
	return kind, seq
}

func (jsonCodec) welcome(b []byte, w *welcome) []byte {
	return appendTyped(b, "welcome", w)
}

func (c jsonCodec) batch(b []byte, seq uint64, viewer presence.TenantID, updates []*endpoint.Update) []byte {
	b = append(b, `{"type":"batch",`...)
	return append(appendBatch(b, seq, viewer, updates, c.names), '}')
}

// appendBatch appends the "seq" and "items" members of a batch, reusing the JSON that each update has cached.
func appendBatch(b []byte, seq uint64, viewer presence.TenantID, updates []*endpoint.Update, names *userNames) []byte {
	b = append(b, `"seq":`...)
	b = strconv.AppendUint(b, seq, 10)
	b = append(b, `,"items":[`...)
	for i, u := range updates {
		if i > 0 {
			b = append(b, ',')
		}
		b = names.appendTo(append(b, u.JSON(viewer)...), u.Publisher)
	}
	return append(b, ']')
}

func (jsonCodec) done(b []byte, id, now uint64, a *endpoint.Answer, r remarks) []byte {
	d := struct {
		ID         uint64   `json:"id"`
		Version    string   `json:"version,omitempty"`
		Durability int      `json:"durability,omitempty"`
		Watching   *int     `json:"watching,omitempty"`
		Refused    []string `json:"refused,omitempty"`
		Time       uint64   `json:"time,omitempty"`
		remarks
	}{ID: id, Time: now, Refused: a.Refused, Durability: a.Copies, remarks: r}
	if a.Version != 0 || a.Copies != 0 { // a user who never had a visible presence has version 0, even after a stored publish
		d.Version = presence.Version(a.Version).String()
	}
	if a.OfWatch {
		d.Watching = &a.Watching
	}
	return appendTyped(b, "done", d)
}

func (jsonCodec) failure(b []byte, id, now uint64, e *messages.Error, users ...string) []byte {
	return appendTyped(b, "error", struct {
		ID uint64 `json:"id,omitempty"`
		front.ErrorBody
		Users []string `json:"users,omitempty"`
		Time  uint64   `json:"time,omitempty"`
	}{id, front.Body(e), users, now})
}

func (jsonCodec) notice(b []byte, n notice) []byte { return appendTyped(b, "notice", n) }

func (jsonCodec) changed(b []byte, kinds []string) []byte {
	return appendTyped(b, "changed", struct {
		Kinds []string `json:"kinds"`
	}{kinds})
}

func (jsonCodec) pong(b []byte, pingAfter time.Duration) []byte {
	b = append(b, `{"type":"pong"`...)
	if pingAfter != 0 {
		b = strconv.AppendInt(append(b, `,"pingAfterMs":`...), pingAfter.Milliseconds(), 10)
	}
	return append(b, '}')
}

// appendTyped appends v as a JSON object with a leading "type" member. v must be a struct that encodes to at least one
// member.
func appendTyped(b []byte, kind string, v any) []byte {
	b = append(b, `{"type":"`...)
	b = append(b, kind...)
	b = append(b, `",`...)
	return append(b, plain(v)[1:]...)
}

// plain returns v as JSON. It panics on an error, which cannot occur for this package's structs of strings, numbers and
// booleans.
func plain(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}
