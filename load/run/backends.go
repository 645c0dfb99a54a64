package run

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/identity"
	"rollcall/load/socket"
)

// backend is an application that follows the rooms of a tenant.
type backend struct {
	mu   sync.Mutex
	view *Backend
	node string // the URL of its last attempt
}

// followAgain is the time after which a backend replaces a stream that has ended.
const followAgain = time.Second

var errNoBackends = errors.New("a backend needs tokens of applications, which only the load tester's own issuer signs")

// startBackends has the rooms of each tenant followed until the run ends, if the scenario asks for that.
func (r *Run) startBackends() error {
	if r.crowd == nil || !r.cfg.Scenario.Rooms.Followed {
		return nil
	}
	issuer, ok := r.cfg.Identity.(*identity.Issuer)
	if !ok {
		return errNoBackends
	}
	for i, view := range r.crowd.Backends() {
		view.Reset(time.Now())
		b := &backend{view: view}
		r.backends = append(r.backends, b)
		r.wg.Go(func() {
			for turn := i; r.ctx.Err() == nil; turn++ {
				_ = b.follow(r.ctx, r.cfg.Targets[turn%len(r.cfg.Targets)], r.router.source(int32(i)), issuer) // a backend without a stream counts as lost
				_ = pause.For(r.ctx, followAgain)                                                              // the loop ends with r.ctx
			}
		})
	}
	return nil
}

// follow reads one stream to its end.
func (b *backend) follow(ctx context.Context, from socket.Target, source netip.Addr, issuer *identity.Issuer) error {
	b.mu.Lock()
	b.node = from.URL
	b.mu.Unlock()
	token, err := issuer.Reader(b.view.Tenant)
	if err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	stream, err := socket.DialRooms(dialing, from, source, token)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })()
	for err == nil {
		var line []byte
		line, err = stream.ReadLine()
		b.mu.Lock()
		if err == nil {
			err = b.view.Apply(line)
		}
		if err != nil {
			b.view.Reset(time.Now())
		}
		b.mu.Unlock()
	}
	return errors.Join(err, stream.Close())
}

// findLost adds one loss if the backend's view differs from the truth.
func (b *backend) findLost(l *losses, all truths) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if f, wrong := b.view.Flaw(all); wrong {
		l.add(viewer{Device: "The follower of rooms", Tenant: b.view.Tenant, Node: b.node}, f, 1)
	}
}
