package endpoint

import (
	"sync"
	"time"

	"rollcall/internal/wheel"
)

// Waking up costs a node more than a ping does. So the heartbeats of all endpoints fall on common beats, and the answers of
// quiet clients are read on the next one.

// crowdedGateway is the number of endpoints from which the work of one beat would delay a publish by milliseconds. Such a
// gateway is hardly ever asleep, so it takes the wheel's ticks for its beats.
const crowdedGateway = 20_000

// Beat returns the time between the gateway's beats.
func (g *Gateway) Beat() time.Duration {
	if g.endpoints.count() >= crowdedGateway {
		return wheel.DefaultTick
	}
	return wheel.Beat
}

// onBeat returns the first beat that is not before t.
func (g *Gateway) onBeat(t time.Time) time.Time { return wheel.RoundUp(t, g.Beat()) }

// mutedConns holds the connections whose answers wait for the next beat. Each is in it at most once for each heartbeat.
type mutedConns struct {
	gw    *Gateway
	timer wheel.Timer

	mu    sync.Mutex
	conns []QuietConn
}

func (m *mutedConns) start(g *Gateway) {
	m.gw = g
	m.timer.Target = m
}

// add mutes a connection until the next beat.
func (m *mutedConns) add(c QuietConn, now time.Time) {
	c.Mute()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.conns = append(m.conns, c)
	if len(m.conns) == 1 {
		m.gw.Wheel.Schedule(&m.timer, m.gw.onBeat(now.Add(time.Nanosecond)))
	}
}

// Fire implements wheel.Target.
func (m *mutedConns) Fire(*wheel.Timer, time.Time) {
	m.mu.Lock()
	conns := m.conns
	m.conns = nil
	m.mu.Unlock()
	for _, c := range conns {
		c.Unmute()
	}
}
