//go:build unix

package persistence

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestALockIsWaitedForBriefly(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		first, err := lockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := lockDir(dir); !errors.Is(err, ErrLocked) || time.Since(began) > 2*time.Second {
			t.Errorf("a lock that stays: %v after %v", err, time.Since(began))
		}
		// No close: a program that another test starts could keep that lock beyond any virtual time.
		fd := int(first.Fd())
		time.AfterFunc(lockWait/2, func() { _ = unix.Flock(fd, unix.LOCK_UN) }) // the next line tells
		second, err := lockDir(dir)
		if err != nil {
			t.Fatal("a lock that ends meanwhile:", err)
		}
		if err := errors.Join(first.Close(), second.Close()); err != nil {
			t.Error(err)
		}
	})
}
