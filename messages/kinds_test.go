package messages

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// encoded lists the methods that are generated for every message.
type encoded interface {
	proto.Message
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
	SizeVT() int
}

// kinds returns all message types of the .proto files, including nested ones.
func kinds(t *testing.T) []protoreflect.MessageType {
	t.Helper()
	var all []protoreflect.MessageType
	var add func(protoreflect.MessageDescriptors)
	add = func(ms protoreflect.MessageDescriptors) {
		for i := range ms.Len() {
			if ms.Get(i).IsMapEntry() {
				continue // it has no type of its own
			}
			kind, err := protoregistry.GlobalTypes.FindMessageByName(ms.Get(i).FullName())
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, kind)
			add(ms.Get(i).Messages())
		}
	}
	pkg := (&Element{}).ProtoReflect().Descriptor().ParentFile().Package()
	protoregistry.GlobalFiles.RangeFilesByPackage(pkg, func(f protoreflect.FileDescriptor) bool {
		add(f.Messages())
		return true
	})
	if len(all) < 50 {
		t.Fatalf("only %d kinds of message were found", len(all))
	}
	return all
}

// survives encodes a message and reads it again, with the generated code and with
// that of the library.
func survives(t *testing.T, what string, m protoreflect.Message) {
	t.Helper()
	in := m.Interface().(encoded)
	b, err := in.MarshalVT()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if len(b) != in.SizeVT() {
		t.Errorf("%s: %d bytes, counted %d", what, len(b), in.SizeVT())
	}
	out := m.New().Interface().(encoded)
	if err := out.UnmarshalVT(b); err != nil {
		t.Errorf("%s: %x is not read: %v", what, b, err)
	} else if !proto.Equal(in, out) {
		t.Errorf("%s: %v came back as %v", what, in, out)
	}
	out = m.New().Interface().(encoded)
	if err := proto.Unmarshal(b, out); err != nil || !proto.Equal(in, out) {
		t.Errorf("%s: the library reads %v as %v, %v", what, in, out, err)
	}
}

func TestEveryKindOfMessageSurvivesItsEncoding(t *testing.T) {
	rnd := rand.New(rand.NewPCG(13, 1))
	for _, kind := range kinds(t) {
		name := string(kind.Descriptor().Name())
		survives(t, name+", empty", kind.New())
		for range 50 {
			survives(t, name, random(rnd, kind.New(), 3))
		}
	}
}

// A member of a oneof must survive encoding even if its message is empty or nil.
func TestEveryMemberOfAOneofSurvivesEmpty(t *testing.T) {
	members := 0
	for _, kind := range kinds(t) {
		oneofs := kind.Descriptor().Oneofs()
		for i := range oneofs.Len() {
			fields := oneofs.Get(i).Fields()
			for j := range fields.Len() {
				f := fields.Get(j)
				m := kind.New()
				m.Set(f, m.NewField(f))
				survives(t, string(f.FullName())+", empty", m)
				members++
				if f.Message() == nil {
					continue
				}
				m.Set(f, protoreflect.ValueOfMessage(m.NewField(f).Message().Type().Zero()))
				nothing := m.Interface().(encoded)
				b, err := nothing.MarshalVT()
				if err != nil || len(b) != nothing.SizeVT() {
					t.Errorf("%s, nil: %d bytes, counted %d, %v", f.FullName(), len(b), nothing.SizeVT(), err)
				}
				if err := m.New().Interface().(encoded).UnmarshalVT(b); err != nil {
					t.Errorf("%s, nil: %x is not read: %v", f.FullName(), b, err)
				}
			}
		}
	}
	if members < 20 {
		t.Errorf("only %d members were found", members)
	}
}

// random sets about half of the fields of m, and of its submessages down to the given depth.
func random(rnd *rand.Rand, m protoreflect.Message, depth int) protoreflect.Message {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case rnd.IntN(2) == 0 || f.Message() != nil && depth == 0:
		case f.IsMap(): // one entry, because the order of several on the wire is not defined
			entries := m.Mutable(f).Map()
			entries.Set(randomValue(rnd, f.MapKey(), nil, depth).MapKey(), randomValue(rnd, f.MapValue(), entries.NewValue, depth))
		case f.IsList():
			l := m.Mutable(f).List()
			for range rnd.IntN(3) {
				l.Append(randomValue(rnd, f, l.NewElement, depth))
			}
		default:
			m.Set(f, randomValue(rnd, f, func() protoreflect.Value { return m.NewField(f) }, depth))
		}
	}
	return m
}

func randomValue(rnd *rand.Rand, f protoreflect.FieldDescriptor, fresh func() protoreflect.Value, depth int) protoreflect.Value {
	n := rnd.Uint64() >> rnd.IntN(64) // small numbers as often as great ones
	switch f.Kind() {
	case protoreflect.MessageKind:
		return protoreflect.ValueOfMessage(random(rnd, fresh().Message(), depth-1))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(strings.Repeat("aé\x00🙂", rnd.IntN(60)))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(strings.Repeat("\x00\xff", rnd.IntN(100))))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n))
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(n%2 == 0)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(int32(n))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return protoreflect.ValueOfInt64(int64(n))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(n)
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(math.Float64frombits(n &^ (1 << 62))) // no NaN: it equals nothing
	}
	panic("a field of a kind that this test does not know: " + string(f.FullName()))
}
