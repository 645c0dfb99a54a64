package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/cluster/topology"
	"rollcall/gateway/native"
	"rollcall/internal/system"
	"rollcall/internal/wheel"
	"rollcall/node/admin"
	"rollcall/node/serving"
	"rollcall/node/spread"
)

// This file reports the gateways' clients to the package spread, and sends away as many as that decides.

const (
	// lookAfter is the time between a wave and the next look.
	lookAfter = 15 * time.Second
	// waveBeats is the number of beats over which a wave is sent.
	waveBeats = int(10 * time.Second / wheel.Beat)
)

// sendSurplusAway follows the rule until ctx is done. It wakes only on the node's beat.
func (n *Node) sendSurplusAway(ctx context.Context) {
	defer n.panics.One("the spreading of clients")
	var rule spread.Rule
	away := departures{}
	sent := 0
	for wheel.Await(ctx, lookAfter) {
		clients := n.native.Movable()
		n.movable.Store(int64(len(clients)))
		look := n.compareGateways(ctx, len(clients))
		look.Sent = sent
		look.Returned = away.takeReturned(clients, look.Now)
		sent = 0
		if wave := rule.Next(look); wave > 0 {
			n.log.Info("this gateway has more than its share of the clients, and sends some away", "has", look.Own, "sends", wave)
			// The oldest go first, so that a client that has just been moved stays.
			slices.SortFunc(clients, func(a, b native.Connection) int { return a.Since.Compare(b.Since) })
			sent = n.sendWave(ctx, clients[:wave], away)
		}
	}
}

// departures has the times at which clients were sent away that may still come back.
type departures map[endpoint.EndpointKey]time.Time

// takeReturned counts the departures among the connected clients. It forgets those, and the ones that have stayed away.
func (d departures) takeReturned(connected []native.Connection, now time.Time) int {
	before := len(d)
	for i := range connected {
		delete(d, connected[i].Key)
	}
	returned := before - len(d)
	maps.DeleteFunc(d, func(_ endpoint.EndpointKey, at time.Time) bool { return now.Sub(at) > spread.ReturnTime })
	return returned
}

// compareGateways asks the other gateways for their loads, unless this one has too few clients to send any away.
func (n *Node) compareGateways(ctx context.Context, own int) spread.Look {
	look := spread.Look{Now: time.Now(), Own: own, Calm: own > spread.Least && n.serves()}
	for _, m := range n.actors.Table().Members {
		look.Members += m.Name() + " "
		look.Calm = look.Calm && !m.Leaving
		if look.Calm && m.ID != n.self.ID && m.Roles&topology.Gateway != 0 {
			load, err := n.admin.GatewayLoad(ctx, m.ID)
			look.Calm = err == nil && load.Accepts
			look.Others = append(look.Others, load.Movable)
		}
	}
	return look
}

// sendWave moves the clients at an even pace, and returns how many it has moved. It stops if the members change.
func (n *Node) sendWave(ctx context.Context, clients []native.Connection, away departures) (sent int) {
	members := n.actors.Table().Members
	for part := range slices.Chunk(clients, (len(clients)+waveBeats-1)/waveBeats) {
		if !wheel.Await(ctx, wheel.Beat) || !n.serves() || !topology.Same(members, n.actors.Table().Members) {
			break
		}
		for i := range part {
			part[i].Move()
			away[part[i].Key] = time.Now()
		}
		sent += len(part)
	}
	return sent
}

func (n *Node) serves() bool { return n.status.current.Load().State == serving.Serving }

// gatewayLoad answers another gateway. The count is that of the last look, because all gateways ask and counting takes time.
func (n *Node) gatewayLoad() admin.GatewayLoad {
	hasMemory := system.HeldMemory() < n.Front.Conns.Limits().Memory
	return admin.GatewayLoad{Movable: int(n.movable.Load()), Accepts: n.serves() && hasMemory}
}
