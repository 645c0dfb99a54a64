package serve

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/cluster/topology"
	"rollcall/internal/condition"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
)

// managedSecrets looks after a directory of secrets that rollcall invite or rollcall join has made. It renews the
// node's certificate, keeps the seeds current and answers invitations. It is nil for any other directory.
type managedSecrets struct {
	dir        secrets.Dir
	main       *Main
	flags      *Flags // as they were at the start
	conditions *condition.Board
}

// openManagedSecrets renews a certificate that has expired while the node was down, if the node has the authority's key.
func openManagedSecrets(m *Main, s *Flags, conditions *condition.Board) *managedSecrets {
	k := &managedSecrets{secrets.Dir(s.Secrets), m, s, conditions}
	if !k.dir.Managed() {
		return nil
	}
	leaf, err := k.dir.Leaf()
	if !s.PureGateway() || err == nil && leaf.NotAfter.Before(time.Now()) {
		k.renewOwn()
	}
	return k
}

// certificateTime returns the time at which the node's certificate must be valid for the node to start. That is in the
// past for an expired certificate that the start will renew.
func (s *Flags) certificateTime() time.Time {
	if dir := secrets.Dir(s.Secrets); dir.Managed() && errorOf(dir.Shared()) == nil {
		if leaf, err := dir.Leaf(); err == nil && leaf.NotAfter.Before(time.Now()) {
			return leaf.NotAfter
		}
	}
	return time.Now()
}

// start begins the work for a running node, which goes on until ctx ends.
func (k *managedSecrets) start(ctx context.Context, guard *logging.Panics) {
	if k == nil {
		return
	}
	if err := k.dir.MarkUsed(); err != nil {
		k.main.log.Warn("could not mark the secrets as used, so an invite or a join with another configuration could replace them", "error", err)
	}
	server := secrets.InvitationServer{
		Ledger: secrets.Ledger(k.dir.Path(secrets.InvitationsFile)), Offer: k.offer, Grant: k.grant, Log: k.main.log.Logger,
		Renew: func(old *x509.Certificate) ([]byte, error) { return k.dir.RenewFor(k.flags.Cluster, old, time.Now()) },
	}
	k.main.node.PeerCredentials.ServeGuests(secrets.InvitationProtocol, func(conn net.Conn) {
		defer guard.One("the answer to an invitation")
		server.Serve(ctx, conn)
	})
	k.main.live.watching.Go(func() {
		defer guard.All("the renewal of the node's certificate")
		for wheel.Await(ctx, rereadEvery) {
			if k.flags.PureGateway() {
				k.renewAtMembers(ctx)
			} else {
				k.renewOwn()
			}
		}
	})
	k.main.live.watching.Go(func() {
		defer guard.All("the update of the seeds")
		for wheel.Await(ctx, rereadEvery) {
			k.updateSeeds()
		}
		k.updateSeeds()
	})
}

// renewOwn renews the certificate with the node's copy of the authority's key. A renewal only writes the file. The node
// then adopts it like one that an operator has installed.
func (k *managedSecrets) renewOwn() {
	err := k.dir.Renew(k.flags.Cluster, time.Now())
	k.reportRenewal(err, "Let the node read and write its --secrets. If ca-key.pem is lost, copy it from another member that stores users.")
}

// renewAtMembers has a pure gateway's certificate renewed if it is due.
func (k *managedSecrets) renewAtMembers(ctx context.Context) {
	old, err := k.dir.Leaf()
	if err == nil && secrets.Due(old, time.Now()) {
		err = k.askMembers(ctx, old)
	}
	k.reportRenewal(err, "Let the node read and write its --secrets, and let it reach a member that stores users and has ca-key.pem.")
}

// askMembers installs the certificate of the first storing member that gives a valid one.
func (k *managedSecrets) askMembers(ctx context.Context, old *x509.Certificate) error {
	err := errors.New("no member that stores users is running")
	for _, member := range k.main.node.LiveMembers() {
		if member.Roles&topology.Presence == 0 {
			continue
		}
		var renewed []byte
		renewed, err = secrets.Renew(ctx, member.Addr, old)
		if err == nil {
			err = k.dir.Install(k.flags.Cluster, renewed, time.Now())
		}
		if err == nil {
			return nil
		}
	}
	// In a cluster that was made by hand, a gateway that invites may be the only node with the authority's key.
	if k.dir.Renew(k.flags.Cluster, time.Now()) == nil {
		return nil
	}
	return err
}

func (k *managedSecrets) reportRenewal(err error, advice string) {
	part := condition.Part{Check: "certificates", Subject: "node"}
	result := part.OK()
	if err != nil {
		result = part.Failing(advice+" The node keeps trying.", "The certificate for traffic between nodes cannot be renewed: %v", err)
	}
	k.conditions.Report(result)
}

func (k *managedSecrets) updateSeeds() {
	live := secrets.Seeds{}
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
