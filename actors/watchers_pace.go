package actors

import (
	"time"

	"rollcall/cluster"
	"rollcall/limit"
	"rollcall/presence"
	"rollcall/wheel"
)

// pacing holds back the announcements of a user that changes all the time.
type pacing struct {
	paceTimer
	tokens  paceBucket
	waiting bool
	urgent  bool  // an urgent state went out ahead of its turn, and no other has had one since
	cause   cause // of the oldest change that waits
	since   int64 // unix ns, from when it does
}

// announce fans out at once unless the user has changed too often; then the
// newest state goes out when its turn comes. A call or do-not-disturb that
// comes up in the meantime does not wait.
func (w *watchers) announce(c cause) {
	u := w.user
	w.alertGateways()
	if len(w.gateways) == 0 {
		return
	}
	every := w.interval()
	if every == 0 {
		w.fanOut(c, 0)
		return
	}
	if w.pace == nil {
		w.pace = newPacing(u.mailbox)
	}
	p := w.pace
	ok, wait := p.tokens.take(u.sys.now(), every)
	ahead := !ok && !p.urgent && urgent(u.record.state)
	if ok || ahead {
		p.urgent = ahead
		p.release(u.sys.wheel)
		w.fanOut(c, 0)
		return
	}
	if !p.waiting {
		p.waiting, p.cause, p.since = true, c, u.sys.now().UnixNano()
		u.sys.wheel.Schedule(&p.timer, u.sys.now().Add(wait))
	}
}

// release drops a state that was held back, since a newer one goes out.
func (p *pacing) release(w *wheel.Wheel) {
	if p.waiting {
		p.waiting = false
		w.Stop(&p.timer)
	}
}

func (w *watchers) onPaceTick() {
	u := w.user
	p := w.pace
	if !p.waiting {
		return // something newer was quicker
	}
	if ok, wait := p.tokens.take(u.sys.now(), w.interval()); !ok {
		u.sys.wheel.Schedule(&p.timer, u.sys.now().Add(wait))
		return
	}
	p.waiting, p.urgent = false, false
	w.fanOut(p.cause, time.Duration(u.sys.now().UnixNano()-p.since))
}

// slowInterval is the least time between two fan-outs of a user with very many
// watchers.
const slowInterval = 5 * time.Second

func (w *watchers) interval() time.Duration {
	p := w.user.rules()
	if w.count() >= p.Quotas.CoalesceAt {
		return max(p.ChangeInterval, slowInterval)
	}
	return p.ChangeInterval
}

func urgent(s presence.State) bool {
	switch s.Activity {
	case presence.ActInACall, presence.ActInAConferenceCall, presence.ActPresenting:
		return true
	}
	return s.Availability == presence.DoNotDisturb
}

// paceBurst is how many announcements may follow each other at once; then they
// come a little slower than one per interval, so that ten changes a second for
// a minute stay within the 32 announcements that one per two seconds would give.
const paceBurst = 3

type paceBucket struct{ bucket limit.Bucket }

func (b *paceBucket) take(now time.Time, every time.Duration) (bool, time.Duration) {
	slower := max(every+every/10, time.Millisecond)
	return b.bucket.Take(now, limit.Rate{Count: 1, Per: slower, Burst: paceBurst})
}

// paceTimer posts a paceTick when the next announcement may go out.
type paceTimer struct {
	mailbox *cluster.Mailbox
	timer   wheel.Timer
}

func newPacing(m *cluster.Mailbox) *pacing {
	p := &pacing{paceTimer: paceTimer{mailbox: m}}
	p.timer.Target = &p.paceTimer
	return p
}

// Fire is called by the wheel.
func (p *paceTimer) Fire(*wheel.Timer, time.Time) { p.mailbox.PostOwn(paceTick{}) }
