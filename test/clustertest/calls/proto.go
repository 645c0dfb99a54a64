package calls

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"rollcall/messages"
	"rollcall/presence"
)

// Frame converts a JSON frame to protobuf by matching field names.
func Frame(body []byte) (*messages.ClientFrame, error) {
	var says object
	if err := json.Unmarshal(body, &says); err != nil {
		return nil, err
	}
	kind, _ := says["type"].(string)
	if kind == "unwatch" { // protobuf has no unwatch: it is a watch that only removes
		kind, says["remove"] = "watch", says["users"]
	}
	f := &messages.ClientFrame{}
	m := f.ProtoReflect()
	field := m.Descriptor().Fields().ByName(protoreflect.Name(kind))
	if field == nil {
		return nil, fmt.Errorf("the binary protocol has no frame %q", kind)
	}
	if id, ok := says["id"].(float64); ok {
		f.Id = uint64(id)
	}
	_, err := fill(m.Mutable(field).Message(), says)
	return f, err
}

// word returns the JSON protocol's name for a protobuf field.
func word(f protoreflect.FieldDescriptor) string {
	switch f.Name() {
	case "content":
		return "note"
	case "users":
		return "watchList" // JSON has the list itself
	case "duration_ms":
		return "duration" // JSON has it as text, not in milliseconds
	}
	return f.JSONName()
}

// fill sets the fields of m from the JSON object, and reports whether it set any. The fields of a nested message are
// read from the same, flat object.
func fill(m protoreflect.Message, says object) (some bool, err error) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.Message() != nil && !f.IsList() {
			inner := m.NewField(f)
			set, err := fill(inner.Message(), says)
			if err != nil {
				return some, err
			}
			if set {
				m.Set(f, inner)
				some = true
			}
			continue
		}
		said, ok := says[word(f)]
		if !ok {
			continue
		}
		if f.IsList() {
			err = appendAll(m.Mutable(f).List(), f, said)
		} else {
			err = set(m, f, said)
		}
		if err != nil {
			return some, fmt.Errorf("%s: %w", f.FullName(), err)
		}
		some = true
	}
	return some, nil
}

func appendAll(list protoreflect.List, f protoreflect.FieldDescriptor, said any) error {
	all, _ := said.([]any)
	for _, one := range all {
		if f.Message() == nil {
			list.Append(protoreflect.ValueOf(one))
			continue
		}
		says, _ := one.(map[string]any)
		if _, err := fill(list.AppendMutable().Message(), says); err != nil {
			return err
		}
	}
	return nil
}

// set converts a JSON value to the field's type and stores it. Times and durations become milliseconds, and
// enumerations become numbers.
func set(m protoreflect.Message, f protoreflect.FieldDescriptor, said any) error {
	var n int64
	switch v := said.(type) {
	case float64:
		n = int64(v)
	case string:
		if f.Kind() == protoreflect.StringKind {
			m.Set(f, protoreflect.ValueOf(v))
			return nil
		}
		var err error
		if n, err = number(f, v); err != nil {
			return err
		}
	case map[string]any: // an app's data, which protobuf has as JSON text
		text, err := json.Marshal(v)
		m.Set(f, protoreflect.ValueOf(string(text)))
		return err
	default:
		m.Set(f, protoreflect.ValueOf(v))
		return nil
	}
	switch f.Kind() {
	case protoreflect.Uint32Kind:
		m.Set(f, protoreflect.ValueOf(uint32(n)))
	case protoreflect.Uint64Kind:
		m.Set(f, protoreflect.ValueOf(uint64(n)))
	default:
		m.Set(f, protoreflect.ValueOf(n))
	}
	return nil
}

// number converts a duration, a time or a kind of entry. As a start or an end, a duration is counted from now.
func number(f protoreflect.FieldDescriptor, text string) (int64, error) {
	if d, err := presence.ParseDuration(text); err == nil {
		if f.Name() == "start" || f.Name() == "end" {
			return time.Now().Add(d).UnixMilli(), nil
		}
		return d.Milliseconds(), nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.UnixMilli(), nil
	}
	at := slices.IndexFunc(names[presence.EntryKind](), func(n string) bool { return strings.EqualFold(n, text) })
	if at < 0 {
		return 0, fmt.Errorf("%q is no number", text)
	}
	return int64(at) + int64(presence.Meeting), nil
}
