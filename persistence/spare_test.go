package persistence

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/presence"
)

func TestSpareWritesWaitForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWriter(&Store{})
		queue := func(spare bool) {
			if err := w.enqueue([]*write{{spare: spare}}); err != nil {
				t.Error(err)
			}
		}
		// Each case queues a spare write, and a second write a little later.
		for _, c := range []struct {
			secondSpare bool
			wait        time.Duration
		}{{false, 10 * time.Millisecond}, {true, SpareDelay}, {false, 10 * time.Millisecond}} {
			began := time.Now()
			queue(true)
			time.AfterFunc(10*time.Millisecond, func() { queue(c.secondSpare) })
			if batch, _ := w.take(nil); len(batch) != 2 || time.Since(began) != c.wait {
				t.Fatalf("%+v: %d writes were taken after %v", c, len(batch), time.Since(began))
			}
		}
	})
}

func TestSpareCopyIsStored(t *testing.T) {
	t.Parallel()
	s := openStore(t, testConfig(t))
	alice := user(contoso, 1)
	e, state := session(1, presence.Busy)
	mergeAll(t, s, Commit{User: alice, Elements: []presence.Element{e}, State: state, Version: 1, Spare: true})
	if !load(t, s, alice).Found {
		t.Error("the copy is not stored")
	}
}
