package backlog

import (
	"context"
	"sync/atomic"
	"time"
)

// Gate admits callers in batches, in the order of their arrival. It is safe for concurrent use.
type Gate struct {
	delay   func(context.Context) time.Duration
	minRate int
	waiting atomic.Int64

	// turn is held by the first caller in line. It guards the fields below.
	turn   chan struct{}
	size   int       // of the current batch
	credit int       // callers that the current batch still admits
	began  time.Time // of the current batch
}

// NewGate returns a gate that follows delay. That function waits until the work that is queued now
// is done, or its context is, and returns how long the work has waited. However long that is, the
// gate admits minRate callers a second.
func NewGate(minRate int, delay func(context.Context) time.Duration) *Gate {
	return &Gate{delay: delay, minRate: minRate, turn: make(chan struct{}, 1)}
}

// Wait returns nil when the caller may begin, or the error of ctx.
func (g *Gate) Wait(ctx context.Context) error {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-g.turn }()
	switch age := time.Since(g.began); {
	case age > idleTime:
		g.size, g.credit, g.began = firstSize, firstSize, time.Now()
	case g.credit == 0:
		if err := g.nextBatch(ctx, age); err != nil {
			return err
		}
	}
	g.credit--
	return nil
}

// nextBatch waits until the next batch may begin. The current one was used up after the given time.
func (g *Gate) nextBatch(ctx context.Context, usedIn time.Duration) error {
	asked := time.Now()
	if usedIn < minInterval {
		timer := time.NewTimer(minInterval - usedIn)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	delay := g.delay(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	now := time.Now()
	wanted := usedIn < minInterval || g.waiting.Load() > int64(g.size)
	g.size = max(nextSize(g.size, delay, wanted), int(now.Sub(asked).Seconds()*float64(g.minRate)))
	g.credit, g.began = g.size, now
	return nil
}
