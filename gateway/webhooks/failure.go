package webhooks

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"rollcall/actors"
)

const (
	// failingAfter is the number of consecutive failed calls after which a receiver counts as failing.
	failingAfter = 3
	// warnInterval is the minimum time between two warnings about one receiver.
	warnInterval = 5 * time.Minute
)

// callError describes a call that got no response. It never contains the receiver's path or query, which often hold a
// secret.
type callError struct {
	summary string // for the subscriber, who must learn nothing about the node's network
	cause   error  // for the operator; may be nil
}

func (e *callError) Error() string {
	if e.cause == nil {
		return e.summary
	}
	return e.summary + ": " + e.cause.Error()
}

func (e *callError) Unwrap() error { return e.cause }

// reason converts an error of the HTTP client. The client's errors quote the URL and parts of the
// answer, which may repeat the URL, so only errors of the layers below HTTP are kept.
func reason(err error) error {
	if errors.Is(err, errPrivate) {
		return errPrivate
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &callError{summary: fmt.Sprintf("did not answer within %.0f s", callTime.Seconds())}
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &callError{"has no certificate that is trusted", cause}
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return &callError{"was not reached", cause}
	}
	for _, cause := range []error{io.EOF, io.ErrUnexpectedEOF, context.Canceled, http.ErrSchemeMismatch} {
		if errors.Is(err, cause) {
			return &callError{"was not reached", cause}
		}
	}
	return &callError{"was not reached", errProtocol}
}

var errProtocol = errors.New("the TLS handshake failed, or the answer is not valid HTTP")

// statusError is a response status other than 2xx.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("answered with status %d", int(e)) }

// failure describes a series of failed calls to one receiver. The zero value means that the receiver is healthy.
type failure struct {
	host  string
	calls int
	since time.Time
	last  error
}

// Failure describes why the last call to a subscription's receiver failed. It returns "" if that call succeeded, or if
// key is not a subscription on this node.
func (n *Notifier) Failure(key actors.EndpointKey) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	k := n.subscriptions[key]
	if k == nil || k.failure.calls == 0 {
		return ""
	}
	return fmt.Sprintf("the receiver %s %s (failed calls in a row: %d)", k.failure.host, k.failure.last, k.failure.calls)
}

// failed records and logs a failed call.
func (k *subscription) failed(s *actors.HostedSubscription, err error) {
	f := k.failure
	if f.calls == 0 {
		f.host, f.since = k.host, k.now()
	}
	f.calls, f.last = f.calls+1, err
	k.setFailure(f)
	k.reported = k.report(s, "notificationUrl", f) || k.reported
}

// succeeded resets the failure count, and logs the recovery if a warning was logged before.
func (k *subscription) succeeded(s *actors.HostedSubscription) {
	if k.reported {
		k.log.Info("a webhook receiver takes calls again", "host", k.host, "subscription", s.ID, "failures", k.failure.calls)
	}
	k.clearFailure()
}

func (k *subscription) clearFailure() {
	if k.failure.calls > 0 {
		k.setFailure(failure{})
	}
	k.reported = false
}

func (k *subscription) setFailure(f failure) {
	switch before, now := k.failure.calls >= failingAfter, f.calls >= failingAfter; {
	case now && !before:
		k.metrics.failing.Inc()
	case before && !now:
		k.metrics.failing.Dec()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failure = f
}

// report logs a failed call and reports whether it logged a warning. field names the subscription's URL that was
// called. A receiver gets at most one warning per warnInterval, across all its subscriptions.
func (n *Notifier) report(s *actors.HostedSubscription, field string, f failure) bool {
	attrs := []any{
		"host", f.host, "reason", f.last, "failures", f.calls, "since", f.since.UTC(), "field", field,
		"subscription", s.ID, "tenant", s.Key.User.Tenant.String(), "application", subscriptionOf(s).Application,
	}
	if f.calls < failingAfter || !n.slots.mayWarn(f.host, n.now()) {
		n.log.Debug("a call to a webhook receiver failed", attrs...)
		return false
	}
	n.log.Warn("a webhook receiver keeps failing", attrs...)
	return true
}
