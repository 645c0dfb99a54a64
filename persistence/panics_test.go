package persistence

import (
	"errors"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/reader"
	"rollcall/persistence/internal/writer"
	"rollcall/presence"
)

// odd is a writer step that fails in an unforeseen way.
type odd func(*writer.Batch) error

func (o odd) Apply(b *writer.Batch, _ int) (int, error) { return 0, o(b) }

func TestFailingWriteAffectsOnlyItsCaller(t *testing.T) {
	t.Parallel()
	hold := newBlockedDisk()
	cfg := testConfig(t)
	cfg.faults.Commit = hold.commit
	s := openStore(t, cfg)
	first := make(chan error, 1)
	s.Commit(small(9), func(err error) { first <- err })
	receive(t, hold.entered) // all that follows is one batch
	halfway := func(b *writer.Batch) error {
		return errors.Join(b.Txn.Set(kv.UserKey(kv.KindPresence, user(contoso, 5), ""), []byte("half")), errors.New("odd"))
	}
	steps := []writer.Step{odd(func(*writer.Batch) error { panic("odd") }), odd(halfway), odd(func(b *writer.Batch) error { return b.Txn.Delete(nil) })}
	answers := make(chan error, len(steps))
	stored := make(chan error, len(steps))
	for i, one := range steps {
		s.writer.Add(&writer.Write{Step: one, Done: func(err error) { answers <- err }})
		s.Commit(small(i), func(err error) { stored <- err })
	}
	close(hold.release)
	for i := range steps {
		if err := receive(t, answers); err == nil || errors.Is(err, ErrFailed) {
			t.Errorf("an odd write was answered with %v", err)
		}
		if err := receive(t, stored); err != nil {
			t.Errorf("a right one with %v", err)
		}
		if !load(t, s, user(contoso, i)).Found {
			t.Errorf("user %d is not stored", i)
		}
	}
	if load(t, s, user(contoso, 5)).Found || !s.Writable() {
		t.Error("half of an odd write is stored, or the store has ended")
	}
}

// A panic in a read becomes that read's error. A value that was being read is checked again, not quarantined blindly.
func TestPanickingReadAffectsOnlyItsCaller(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	commit(t, s, small(1))
	err := s.reader.View(func(*badger.Txn) error { panic("odd") })
	if !errors.Is(err, kv.ErrPanic) {
		t.Errorf("a panic gave %v", err)
	}
	err = s.reader.View(func(txn *badger.Txn) error {
		return s.reader.Scan(txn, []byte{byte(kv.KindPresence)}, func(_, _ []byte) error { panic("odd") })
	})
	if err != nil {
		t.Errorf("a panic over one value gave %v", err)
	}
	commit(t, s, small(2)) // comes behind the look
	if !load(t, s, user(contoso, 1)).Found {
		t.Error("a sound value was put aside")
	}
}

func TestBadgerReadErrorFailsTheStore(t *testing.T) {
	t.Parallel()
	for name, op := range map[string]func(s *Store){
		"a read": func(s *Store) { _ = s.reader.View(func(*badger.Txn) error { return kv.ErrBadger }) },
		"a write": func(s *Store) {
			_ = await(t, func(done func(error)) {
				s.writer.Add(&writer.Write{Step: odd(func(*writer.Batch) error { return kv.ErrBadger }), Done: done})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			fatal := make(chan error, 2)
			cfg := testConfig(t)
			cfg.Fatal = func(err error) { fatal <- err }
			s := openStore(t, cfg)
			op(s)
			if err := receive(t, fatal); !errors.Is(err, kv.ErrBadger) || s.Writable() {
				t.Errorf("fatal got %v, writable %t", err, s.Writable())
			}
			err := await(t, func(done func(error)) { s.Load(presence.UserID{}, func(_ Loaded, err error) { done(err) }) })
			if !errors.Is(err, ErrFailed) {
				t.Errorf("a later load: %v", err)
			}
		})
	}
}

func TestPanickingCallbackAffectsOnlyItsCaller(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	odd := func(error) { panic("odd") }
	s.Commit(small(1), odd)
	s.Load(user(contoso, 1), func(Loaded, error) { panic("odd") })
	s.Merge([]Commit{small(2)}, nil, func([]bool, error) { panic("odd") })
	commit(t, s, small(3))
	for range reader.Goroutines + 1 {
		s.Load(user(contoso, 1), func(Loaded, error) { panic("odd") })
	}
	for i := range 3 {
		if !load(t, s, user(contoso, i+1)).Found {
			t.Errorf("user %d is not stored", i+1)
		}
	}
	if !s.Writable() {
		t.Error("the store has ended")
	}
}

// After a panic during a commit it is unknown what was stored, so the store fails and answers all waiting callers.
func TestPanicDuringACommitFailsTheStore(t *testing.T) {
	t.Parallel()
	fatal := make(chan error, 2)
	hold := newBlockedDisk()
	cfg := testConfig(t)
	cfg.Fatal = func(err error) { fatal <- err }
	cfg.faults.Commit = func(*badger.Txn) error {
		hold.entered <- struct{}{}
		<-hold.release
		panic("odd")
	}
	s := openStore(t, cfg)
	answers := make(chan error, 3)
	s.Commit(small(1), func(err error) { answers <- err })
	receive(t, hold.entered)
	s.Commit(small(2), func(err error) { answers <- err })
	close(hold.release)
	if err := receive(t, fatal); !errors.Is(err, ErrFailed) {
		t.Errorf("ended with %v", err)
	}
	s.Commit(small(3), func(err error) { answers <- err })
	for range 3 {
		if err := receive(t, answers); !errors.Is(err, ErrFailed) {
			t.Errorf("answered %v", err)
		}
	}
}
