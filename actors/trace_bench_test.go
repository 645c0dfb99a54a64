package actors

import (
	"testing"

	"rollcall/presence"
)

// signalling is a sink that says when it was given a batch.
type signalling struct {
	sink
	got chan struct{}
}

func (s *signalling) SendBatch(seq uint64, updates []*Update) {
	s.sink.SendBatch(seq, updates)
	s.got <- struct{}{}
}

func BenchmarkTracing(b *testing.B) {
	publishOneByOne(b, benchWorld(b))
}

func publishOneByOne(b *testing.B, w *world) {
	user, conn := userAt(home, "pub"), &signalling{got: make(chan struct{}, 64)}
	link, err := w.Attach(b.Context(), Attach{Key: EndpointKey{userAt(home, "viewer"), "e"}, Conn: conn})
	if err != nil {
		b.Fatal(err)
	}
	conn.link.Store(link)
	w.watchAll([]*sink{&conn.sink}, func(int) []presence.UserID { return []presence.UserID{user} })
	<-conn.got
	states := []Publish{w.busy(), w.away()}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := w.Publish(b.Context(), user, states[i%2]); err != nil {
			b.Fatal(err)
		}
		<-conn.got
	}
}
