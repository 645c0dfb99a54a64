package client

import (
	"errors"
	"testing"
	"time"

	"rollcall/messages"
)

// While a machine sleeps, only the wall clock advances.
func TestSleepIsNoticedByTheWallClock(t *testing.T) {
	l := &link{turn: &turn{Context: t.Context()}, c: &Client{pool: new(pool)}}
	l.conn.Session = &l.c.session.Session
	l.hear()
	l.conn.Receive(&messages.ServerFrame{Frame: &messages.ServerFrame_Pong{}}, time.Now())
	if _, _, err := l.next(l.conn.Heard()); err != nil {
		t.Fatal(err)
	}
	l.heardWall = l.heardWall.Add(-time.Hour)
	if _, _, err := l.next(l.conn.Heard()); !errors.Is(err, ErrSilent) {
		t.Errorf("after an hour's sleep: %v", err)
	}
}

func FuzzAnswers(f *testing.F) {
	f.Add([]byte(`{"token":"t","late":true,"item":{"user":"8:a","version":"A00000000000000000001","note":{"content":"x"}}}`))
	f.Add([]byte(`{"error":{"code":"resync"}}`))
	f.Add([]byte(`{"version":"A00000000000000000001","federation":"open","grace":"PT15S","quotas":{"endpoints":1}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		r := feedReader{yield: func(Change, error) bool { return true }}
		if err := r.take(text); err != nil && r.After != "" {
			t.Errorf("the feed has moved on over %v", err)
		}
		_, _ = readPolicy(text) // must not panic
	})
}
