package actors

import (
	"context"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/tracing"
)

// The spans of a publish, each the parent of the next.
const (
	spanPublish = "publish" // at the publisher's gateway, until the answer is there
	spanCommit  = "commit"  // at the user's owner, until enough nodes have stored it
	spanFanOut  = "fan out" // at the owner, with the time for which pacing has held it back
	spanDeliver = "deliver" // at each gateway with watchers, until it is sent to the first of them
)

// cause is the publish behind a change; zero for a change that time has made.
type cause struct {
	received int64  // unix ns at the front end
	trace    string // traceparent; empty: it is not traced
}

// WithTraceParent makes publishes under the returned context part of a caller's trace.
func (s *System) WithTraceParent(ctx context.Context, parent string) context.Context {
	return s.tracer.WithParent(ctx, parent)
}

// tracePublish begins the trace of a client's publish. Renewals of leases have none.
func (s *System) tracePublish(ctx context.Context, u presence.UserID, p *Publish) {
	if p.span = s.tracer.Begin(ctx, spanPublish, p.Received); p.span != nil {
		p.span.SetString("rollcall.tenant", u.Tenant.String())
		p.span.SetString("rollcall.user", u.MRI)
	}
}

// endSpan ends a span with the outcome of a publish.
func endSpan(span *tracing.Span, answer *messages.Published, err error) {
	switch {
	case span == nil:
	case err != nil:
		span.Fail(messages.StatusOf(err).GetCode())
	case answer.GetError() != nil:
		span.Fail(answer.GetError().GetCode())
	default:
		span.SetInt("rollcall.copies", int(answer.GetCopies()))
		span.End()
	}
}
