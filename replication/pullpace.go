package replication

import "context"

// maxPacedPulls bounds the pulls that wait for their turn. The machine has only a few under way,
// but begins others in each new view.
const maxPacedPulls = 64

// pullPacer starts the pulls of this node one after another, each when the cluster has room for it.
type pullPacer struct {
	waiting chan func() // nil: pulls start at once
	stop    context.CancelFunc
}

// PacePulls makes each request for a page wait for wait, which must return an error only when its
// context is done. It is called at most once, before Start.
func (c *Replicator) PacePulls(wait func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	c.pullPacer = pullPacer{waiting: make(chan func(), maxPacedPulls), stop: stop}
	c.running.Go(func() {
		defer c.panics.All("the pace of repairs")
		for {
			select {
			case start := <-c.pullPacer.waiting:
				if wait(ctx) == nil {
					start()
				}
			case <-ctx.Done():
				return
			}
		}
	})
}

// add calls start when its turn comes. It reports false if too many pulls wait.
func (p *pullPacer) add(start func()) bool {
	if p.waiting == nil {
		start()
		return true
	}
	select {
	case p.waiting <- start:
		return true
	default:
		return false
	}
}

func (p *pullPacer) close() {
	if p.stop != nil {
		p.stop()
	}
}
