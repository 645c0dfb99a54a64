package client_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"rollcall/client"
	"rollcall/messages"
)

func noting(t *testing.T, c *client.Client, text string) func() error {
	return async(func() error {
		_, err := c.Publish(t.Context(), client.Note{Text: text})
		return err
	})
}

// A resent request must not undo the caller's later requests.
func TestMovedPublishIsSentAgainInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		one, first := noting(t, c, "one"), p.read()
		two, second := noting(t, c, "two"), p.read()
		p.fail(first.Id, messages.ErrMoved)
		p.done(second.Id, &messages.Done{})
		synctest.Wait()
		three := noting(t, c, "three")
		for _, want := range []string{"one", "two", "three"} {
			f := p.read()
			if f.GetPublish().GetNote().GetContent() != want {
				t.Fatalf("got %v, want the note %q", f, want)
			}
			p.done(f.Id, &messages.Done{})
		}
		if err := errors.Join(one(), two(), three()); err != nil {
			t.Error(err)
		}
	})
}

func TestMovedErrorIsReturnedAfterTheLastRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		watch := async(func() error { return c.Watch(t.Context(), bob) })
		for range 7 {
			p.fail(p.read().Id, messages.ErrMoved)
		}
		if err := watch(); !errors.Is(err, messages.ErrMoved) || len(c.Watching()) != 1 {
			t.Errorf("%v, watching %v", err, c.Watching())
		}
	})
}

// The list of an earlier process is cleared before this one's users are added, never after.
func TestPostponedListReplacementKeepsUsersAddedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		cfg := n.config()
		cfg.Endpoint = "desk"
		c := n.start(cfg)
		p, _ := n.welcomed("s1", false)
		replace := p.read()
		watch, add := async(func() error { return c.Watch(t.Context(), alice) }), p.read()
		p.fail(replace.Id, messages.ErrOverloaded)
		p.done(add.Id, &messages.Done{Watching: 1})
		p.watching()
		p.watching(alice)
		if err := watch(); err != nil {
			t.Error(err)
		}
	})
}
