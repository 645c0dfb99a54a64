package actors

import (
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"rollcall/presence"
	"rollcall/tracing"
)

// signalling is a sink that signals each batch on a channel.
type signalling struct {
	sink
	got chan struct{}
}

func (s *signalling) SendBatch(seq uint64, updates []*Update) {
	s.sink.SendBatch(seq, updates)
	s.got <- struct{}{}
}

// BenchmarkTracing is one publish until its watcher has it, without disk, socket and collector.
func BenchmarkTracing(b *testing.B) {
	nowhere := tracetest.NewNoopExporter()
	for _, tt := range []struct {
		name   string
		config tracing.Config
	}{{"off", tracing.Config{}}, {"not sampled", tracing.Config{Exporter: nowhere}}, {"on", tracing.Config{Exporter: nowhere, Ratio: 1}}} {
		b.Run(tt.name, func(b *testing.B) {
			w := benchWorld(b)
			w.env.Tracer = tracing.New(tt.config, "n1", "first", "test", time.Now)
			defer w.env.Tracer.Close()
			publishOneByOne(b, w)
		})
	}
}

func publishOneByOne(b *testing.B, w *world) {
	user, conn := userAt(home, "pub"), &signalling{got: make(chan struct{}, 64)}
	link, err := w.Attach(b.Context(), Attach{Key: EndpointKey{User: userAt(home, "viewer"), ID: "e"}, Conn: conn})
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
