package datadir

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestSyncTimeFollowsTheDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var p SyncProbe
		var wg sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		syncs := []time.Duration{300 * time.Millisecond, time.Minute, time.Millisecond}
		syncFile := func(*os.File) error {
			time.Sleep(syncs[0])
			syncs = syncs[min(1, len(syncs)-1):]
			return nil
		}
		wg.Go(func() { p.Run(ctx, dir, syncFile, slog.New(slog.DiscardHandler)) })
		for _, step := range []struct{ after, want time.Duration }{
			{900 * time.Millisecond, 300 * time.Millisecond},
			{10350 * time.Millisecond, 10 * time.Second}, // the second sync begins on the beat at 1.25 s, and hangs
			{time.Minute, time.Millisecond},
		} {
			time.Sleep(step.after)
			if got := p.Time(); got != step.want {
				t.Errorf("sync time %s, want %s", got, step.want)
			}
		}
		stop()
		wg.Wait()
	})
	if _, err := os.Stat(filepath.Join(dir, syncProbeFile)); err == nil {
		t.Error("the probe's file is left")
	}
}
