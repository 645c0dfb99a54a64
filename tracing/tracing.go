// Package tracing records OpenTelemetry spans for code that passes messages and not contexts.
//
//	traceparent of a client or node ─▶ Tracer ─▶ Span ─▶ bounded queue ─▶ exporter
//
// It owns the queue and the goroutine that exports from it. It never waits for the exporter: spans
// that do not fit are dropped, and none is durable. A nil Tracer and a nil Span do nothing and
// allocate nothing, which is how tracing is off. A span's parent travels as a W3C traceparent.
package tracing

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// Config says where spans go.
type Config struct {
	Exporter sdk.SpanExporter // nil: tracing is off
	Ratio    float64          // of the traces that begin here, the share that is recorded
}

// Tracer makes the spans of one node. It is safe for concurrent use.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
	now      func() time.Time
}

// New returns nil without an exporter. id and name are the node's.
func New(c Config, id, name, version string, now func() time.Time) *Tracer {
	if c.Exporter == nil {
		return nil
	}
	about, _ := resource.New(context.Background(), // on an error it has what could be found
		resource.WithAttributes(
			attribute.String("service.name", "rollcall"), attribute.String("service.version", version),
			attribute.String("service.instance.id", id), attribute.String("rollcall.node", name)),
		resource.WithHost(), resource.WithFromEnv())
	p := sdk.NewTracerProvider(
		sdk.WithBatcher(c.Exporter), sdk.WithResource(about), sdk.WithSampler(sdk.ParentBased(sdk.TraceIDRatioBased(c.Ratio))))
	return &Tracer{provider: p, tracer: p.Tracer("rollcall"), now: now}
}

// closeTime bounds the export of the last spans.
const closeTime = 2 * time.Second

// Close exports what is queued.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	_ = t.provider.Shutdown(ctx) // a collector that is away does not fail a node's end
}

const header = "traceparent"

func withParent(ctx context.Context, parent string) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{header: parent})
}

// WithParent puts a caller's traceparent into the context, for Begin. A malformed one is ignored.
func (t *Tracer) WithParent(ctx context.Context, parent string) context.Context {
	if t == nil {
		return ctx
	}
	return withParent(ctx, parent)
}

// Begin starts a request's span, in the caller's trace or in a new one. It is nil when that is not sampled.
func (t *Tracer) Begin(ctx context.Context, name string, at time.Time) *Span {
	if t == nil {
		return nil
	}
	return t.start(ctx, name, at, trace.SpanKindServer)
}

// Child starts a span below a parent. It is nil without a parent.
func (t *Tracer) Child(parent, name string, at time.Time) *Span {
	if t == nil || parent == "" {
		return nil
	}
	return t.start(withParent(context.Background(), parent), name, at, trace.SpanKindInternal)
}

func (t *Tracer) start(ctx context.Context, name string, at time.Time, kind trace.SpanKind) *Span {
	ctx, span := t.tracer.Start(ctx, name, trace.WithTimestamp(at), trace.WithSpanKind(kind))
	if !span.IsRecording() {
		return nil
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return &Span{span: span, id: carrier[header], now: t.now}
}

// Span is one step. It is safe for concurrent use; one that is never ended is never exported.
type Span struct {
	span trace.Span
	id   string
	now  func() time.Time
}

// ID is the traceparent for the span's children, empty of a nil Span.
func (s *Span) ID() string {
	if s == nil {
		return ""
	}
	return s.id
}

// SetString sets an attribute.
func (s *Span) SetString(key, value string) {
	if s != nil {
		s.span.SetAttributes(attribute.String(key, value))
	}
}

// SetInt sets an attribute.
func (s *Span) SetInt(key string, value int) {
	if s != nil {
		s.span.SetAttributes(attribute.Int(key, value))
	}
}

// End ends the span; only the first call counts.
func (s *Span) End() {
	if s != nil && s.span.IsRecording() {
		s.span.End(trace.WithTimestamp(s.now()))
	}
}

// Fail ends the span with an error's code. The error's text stays out: it may quote a user.
func (s *Span) Fail(code string) {
	if s != nil {
		s.span.SetStatus(codes.Error, code)
		s.End()
	}
}
