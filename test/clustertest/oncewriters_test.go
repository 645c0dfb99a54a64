package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Once-writers write by themselves, a little at a time.
const (
	onceWriterCount = 20
	onceWriterGap   = 400 * time.Millisecond // least time between two writes of a once-writer
	onceWriterVary  = 800 * time.Millisecond // added evenly
	onceWriterFirst = 1 << 20                // number of the first one
	onceWriteTime   = 6 * time.Second        // for one write: above the node's own bound
)

// onceWriters are users who write values that no client repeats: notes, blocks and watch lists. After an unanswered
// write a once-writer goes on with its next one, which the unanswered write must not replace.
type onceWriters struct {
	cluster *cluster
	ledger  *ledger
	record  *record // of refusals only
	http    *http.Client
	stop    context.CancelFunc
	ctx     context.Context
	wg      sync.WaitGroup
	calm    atomic.Bool
	busy    atomic.Int64
	unheard atomic.Int64 // writes that had no answer
}

// idleOnceWriters returns a set in which no writer runs yet.
func idleOnceWriters(c *cluster, r *record) *onceWriters {
	k := &onceWriters{cluster: c, record: r, ledger: newLedger()}
	k.http = &http.Client{Timeout: onceWriteTime, Transport: &http.Transport{DisableKeepAlives: true}}
	k.ctx, k.stop = context.WithCancel(context.Background())
	return k
}

func newOnceWriters(c *cluster, r *record) *onceWriters {
	k := idleOnceWriters(c, r)
	for i := range onceWriterCount {
		k.wg.Go(func() { k.live(onceWriterFirst+i, rand.New(rand.NewPCG(2, uint64(i)))) })
	}
	return k
}

func (k *onceWriters) close() {
	k.stop()
	k.wg.Wait()
	k.http.CloseIdleConnections()
}

func (k *onceWriters) quiet(calm bool) { k.calm.Store(calm) }

// silent returns nil if no write is in flight. That lasts only while the writers are quiet.
func (k *onceWriters) silent() error {
	if n := k.busy.Load(); n > 0 {
		return fmt.Errorf("%d once-writers are writing", n)
	}
	return nil
}

func (k *onceWriters) live(writer int, random *rand.Rand) {
	for turn := writer; ; turn++ {
		t := time.NewTimer(onceWriterGap + time.Duration(random.Int64N(int64(onceWriterVary))))
		select {
		case <-t.C:
		case <-k.ctx.Done():
			t.Stop()
			return
		}
		k.busy.Add(1) // before it is asked: whoever makes us quiet sees one or the other
		if !k.calm.Load() {
			if err := k.write(place{writer, kind(turn % 3)}, turn); err != nil && !errors.Is(err, errListenerClosed) {
				k.unheard.Add(1)
			}
		}
		k.busy.Add(-1)
	}
}

// write repeats a refused write until it is acknowledged. An error means that the outcome is unknown.
func (k *onceWriters) write(p place, turn int) error {
	value := k.value(p, turn)
	number := k.ledger.attempt(p, value)
	for try := turn / 3; k.ctx.Err() == nil; try++ {
		gateways := k.cluster.gateways()
		at := gateways[try%len(gateways)]
		err := k.send(p, value, at)
		if err == nil {
			k.ledger.acked(p, number, k.cluster.nameOf(at), time.Now())
			return nil
		}
		if k.ctx.Err() == nil {
			k.record.refused("once-writer: " + reason(err))
		}
		switch {
		case !surely(err) && reason(err) == "no connection" && !listens(at):
			return errListenerClosed
		case !surely(err):
			return err
		case k.calm.Load():
			return nil // it was not made, and need not be
		}
		pause(k.ctx, 200*time.Millisecond)
	}
	return k.ctx.Err()
}

// errListenerClosed is the outcome of a write whose node has closed its listener meanwhile. A connection that the kernel
// has accepted at that moment is reset, which no server can prevent.
var errListenerClosed = errors.New("the node has stopped listening")

func listens(gateway string) bool {
	c, err := net.DialTimeout("tcp", strings.TrimPrefix(gateway, "http://"), time.Second)
	if err == nil {
		_ = c.Close()
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// surely reports whether an error proves that the write was not made: the node has refused it, or was unreachable.
func surely(err error) bool {
	var r *refusal
	if errors.As(err, &r) {
		return r.code != "outcome_unknown" && r.code != "internal" && r.code != ""
	}
	var o *net.OpError
	return errors.As(err, &o) && o.Op == "dial"
}

func (k *onceWriters) value(p place, turn int) string {
	switch p.kind {
	case watchKind:
		return strings.Join([]string{userMRI(onceWriterFirst + turn), userMRI(onceWriterFirst + turn + 1)}, ",")
	case blockKind:
		return userMRI(1<<24 + turn) // not one of the test's users
	default:
		return fmt.Sprintf("note %d", turn)
	}
}

func (k *onceWriters) send(p place, value, gateway string) error {
	token := k.cluster.issuer.userToken(onceTenant, p.writer)
	ctx, cancel := context.WithTimeout(k.ctx, onceWriteTime)
	defer cancel()
	switch p.kind {
	case watchKind:
		s, err := openStream(ctx, k.http, gateway, token, onceWriterEndpoint)
		if err != nil {
			return &refusal{http.StatusServiceUnavailable, "not_connected", err.Error()} // and so nothing was asked
		}
		defer s.close()
		return s.replace(ctx, strings.Split(value, ","))
	case blockKind:
		_, err := fetch(ctx, k.http, gateway+"/v1/me/blocks/"+value, &request{method: http.MethodPut, token: token})
		return err
	default:
		body := fmt.Sprintf(`{"source":"note","note":%q}`, value)
		_, err := fetch(ctx, k.http, gateway+"/v1/publish", &request{json: body, token: token})
		return err
	}
}

const onceWriterEndpoint = "kept"
