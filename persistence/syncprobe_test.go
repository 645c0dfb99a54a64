package persistence

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestSyncTimeFollowsTheDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := &Store{cfg: Config{Dir: dir, ProbeSyncs: true}, stop: make(chan struct{})}
		syncs := []time.Duration{300 * time.Millisecond, time.Minute, time.Millisecond}
		s.log.syncFile = func(*os.File) error {
			time.Sleep(syncs[0])
			syncs = syncs[min(1, len(syncs)-1):]
			return nil
		}
		s.wg.Go(s.probeSyncs)
		for _, step := range []struct{ after, want time.Duration }{
			{900 * time.Millisecond, 300 * time.Millisecond},
			{10100 * time.Millisecond, 10 * time.Second}, // the second sync hangs
			{time.Minute, time.Millisecond},
		} {
			time.Sleep(step.after)
			if got := s.SyncTime(); got != step.want {
				t.Errorf("sync time %s, want %s", got, step.want)
			}
		}
		close(s.stop)
		s.wg.Wait()
	})
	if _, err := os.Stat(filepath.Join(dir, syncProbeFile)); err == nil {
		t.Error("the probe's file is left")
	}
}
