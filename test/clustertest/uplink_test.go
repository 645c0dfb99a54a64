package clustertest

import (
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"
)

// uplink asks the kernel whether the bytes of a user's latest connection reach the node's machine.
type uplink struct {
	mu      sync.Mutex
	conn    syscall.RawConn
	acked   uint64
	ackedAt time.Time
}

// client returns an HTTP client whose connections the uplink observes.
func (l *uplink) client() *http.Client {
	dialer := &net.Dialer{Control: func(_, _ string, conn syscall.RawConn) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conn, l.acked, l.ackedAt = conn, 0, time.Now()
		return nil
	}}
	return &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
}

// silence returns for how long its calls have seen no new byte arrive, or 0 if there is no connection.
func (l *uplink) silence() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		return 0
	}
	if acked, err := bytesAcked(l.conn); err != nil || acked != l.acked {
		l.acked, l.ackedAt = acked, time.Now()
		return 0
	}
	return time.Since(l.ackedAt)
}
