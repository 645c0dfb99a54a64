package client

import (
	"errors"
	"log/slog"
	"testing"
)

// No frame from a node may crash the program or leave a lock held.
func TestPanicWhileHandlingAFrameBecomesErrProtocol(t *testing.T) {
	l := &link{c: &Client{cfg: Config{Log: slog.New(slog.DiscardHandler)}}}
	err := l.calmly(func() error { l.handle(nil); return nil })
	if !errors.Is(err, ErrProtocol) {
		t.Errorf("gave %v", err)
	}
	if !l.c.mu.TryLock() {
		t.Error("the client stays locked")
	}
}
