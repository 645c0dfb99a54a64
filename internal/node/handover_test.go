package node

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestHandoverOutlastsTheDrainOnlyWhileItAdvances(t *testing.T) {
	for advancing, want := range map[time.Duration]time.Duration{
		0: drainDefault, 5 * time.Second: drainDefault, time.Minute: time.Minute + stallTime, time.Hour: 5 * time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &handover{node: &Node{log: slog.New(slog.DiscardHandler)}, timeout: drainDefault, limit: 5 * time.Minute}
			began := time.Now()
			h.awaitDeadline(t.Context(), func() int { return int((time.Hour - min(time.Since(began), advancing)).Milliseconds()) })
			if took := time.Since(began); took != want {
				t.Errorf("with progress for %s, the time is up after %s, want %s", advancing, took, want)
			}
		})
	}
}
