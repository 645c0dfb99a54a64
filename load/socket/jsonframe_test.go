package socket

import (
	"fmt"
	"testing"

	"rollcall/messages"
)

// A node has fast paths for these exact bytes, which the TypeScript SDK writes.
func TestUpkeepIsWrittenAsBySDK(t *testing.T) {
	for want, f := range map[string]*messages.ClientFrame{
		`{"type":"ping"}`:              {Frame: &messages.ClientFrame_Ping{Ping: &messages.Ping{}}},
		`{"type":"ping","quiet":true}`: {Frame: &messages.ClientFrame_Ping{Ping: &messages.Ping{Quiet: true}}},
		`{"type":"ping","seq":7}`:      {Frame: &messages.ClientFrame_Ping{Ping: &messages.Ping{Seq: 7}}},
		`{"type":"ack","seq":7}`:       {Frame: &messages.ClientFrame_Ack{Ack: &messages.Ack{Seq: 7}}},
	} {
		if got, err := EncodeJSON(f); err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func TestFramesOfGroupsAreNotMistakenForEachOther(t *testing.T) {
	for range 2 {
		for total := range uint32(2 * len(groups)) {
			f, err := DecodeJSON(fmt.Appendf(nil, `{"type":"group","total":%d}`, total))
			if err != nil || f.GetGroup().GetTotal() != total {
				t.Fatalf("total %d: %v, %v", total, f, err)
			}
		}
	}
}

func TestTimesPassBothWays(t *testing.T) {
	welcome, err := DecodeJSON([]byte(`{"type":"welcome","time":1800000000000001}`))
	if err != nil {
		t.Fatal(err)
	}
	got, err := EncodeJSON(&messages.ClientFrame{SentAt: welcome.Time, Frame: &messages.ClientFrame_Bye{}})
	if want := `{"type":"bye","sentAt":1800000000000001}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestIdleTimeOfZeroIsWritten(t *testing.T) {
	got, err := EncodeJSON(&messages.ClientFrame{Frame: &messages.ClientFrame_Publish{Publish: &messages.SourcePublish{IdleMs: new(int64(0))}}})
	if want := `{"type":"publish","idleMs":0}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
