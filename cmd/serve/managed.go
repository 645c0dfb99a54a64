package serve

import (
	"context"
	"net"
	"time"

	"rollcall/internal/base/condition"
	"rollcall/internal/base/pause"
	"rollcall/internal/invitation"
	"rollcall/internal/secretsdir"
	"rollcall/panics"
)

// managedSecrets looks after a directory of secrets that rollcall invite or rollcall join has made. It renews the
// node's certificate, keeps the seeds current and answers invitations. It is nil for any other directory.
type managedSecrets struct {
	dir        secretsdir.Dir
	main       *Main
	flags      *Flags // as they were at the start
	conditions *condition.Board
}

// openManagedSecrets renews a certificate that has expired while the node was down.
func openManagedSecrets(m *Main, s *Flags, conditions *condition.Board) *managedSecrets {
	k := &managedSecrets{secretsdir.Dir(s.Secrets), m, s, conditions}
	if !k.dir.Managed() {
		return nil
	}
	k.renew()
	return k
}

// certificateTime returns the time at which the node's certificate must be valid for the node to start. That is in the
// past for an expired certificate that the start will renew.
func (s *Flags) certificateTime() time.Time {
	if dir := secretsdir.Dir(s.Secrets); dir.Managed() && errorOf(dir.Shared()) == nil {
		if leaf, err := dir.Leaf(); err == nil && leaf.NotAfter.Before(time.Now()) {
			return leaf.NotAfter
		}
	}
	return time.Now()
}

// start begins the work for a running node, which goes on until ctx ends.
func (k *managedSecrets) start(ctx context.Context, guard *panics.Log) {
	if k == nil {
		return
	}
	server := invitation.Server{Ledger: invitation.Ledger(k.dir.Path(secretsdir.Invitations)), Offer: k.offer, Grant: k.grant, Log: k.main.log.Logger}
	k.main.node.PeerCredentials.ServeGuests(invitation.Protocol, func(conn net.Conn) {
		defer guard.One("the answer to an invitation")
		server.Serve(ctx, conn)
	})
	k.main.live.watching.Go(func() {
		defer guard.All("the renewal of the node's certificate")
		for pause.For(ctx, rereadEvery) == nil {
			k.renew()
			k.updateSeeds()
		}
		k.updateSeeds()
	})
}

// renew only writes the file. The node then adopts it like one that an operator has installed.
func (k *managedSecrets) renew() {
	part := condition.Part{Check: "certificates", Subject: "node"}
	result := part.OK()
	if err := k.dir.Renew(k.flags.Cluster, time.Now()); err != nil {
		result = part.Failing("Let the node read and write its --secrets. If ca-key.pem is lost, copy it from another member. The node keeps trying.",
			"The certificate for traffic between nodes cannot be renewed: %v", err)
	}
	k.conditions.Report(result)
}

func (k *managedSecrets) updateSeeds() {
	live := secretsdir.Seeds{}
	for _, p := range k.main.node.LiveMembers() {
		live[p.Gossip] = p.ID
	}
	part := condition.Part{Check: "members", Subject: "seeds"}
	result := part.OK()
	if err := k.dir.UpdateSeeds(live, k.main.node.ForgottenMembers()); err != nil {
		result = part.Warning("Let the node read and write its --secrets. If the file is lost, copy it from another member.",
			"The list of seeds cannot be updated: %v", err)
	}
	k.conditions.Report(result)
}
