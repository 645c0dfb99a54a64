package history

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"rollcall/messages"
	"rollcall/presence"
)

func TestRecordsAcrossTheEdgeOfAWindowAreRead(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var file []byte
	var want []Record
	for id := presence.Version(1); len(file) < 5*len(window{}); id++ {
		r := NewRecord(presence.UserID{MRI: "8:a"}, id, &messages.Sources{Node: strings.Repeat("x", 1+random.IntN(65_000))})
		if id%7 == 0 {
			file = append(file, r[:atMRI]...) // as a crash leaves it
			continue
		}
		file, want = append(file, r...), append(want, r)
	}
	got, err := collect(bytes.NewReader(file), func(Record) bool { return true })
	if err != nil || !slices.EqualFunc(got, want, func(a, b Record) bool { return bytes.Equal(a, b) }) {
		t.Errorf("%d of %d records, %v", len(got), len(want), err)
	}
}
