package clustertest

import (
	"errors"
	"fmt"
	"time"

	"rollcall/presence"
	"rollcall/shard"
)

// unreadable makes a node of release 0.1.0 store a record that it cannot read back, through a legal call of a
// once-writer whom it owns. It then kills the node, which may also exit by itself when it reads the record. The writer's
// earlier values are in that record and in the ledger.
func (p *scene) unreadable(n *node) error {
	who, err := ownedBy(n)
	if err != nil {
		return err
	}
	p.begin(n)
	note := place{who, noteKind}
	number := p.onceWriters.ledger.attempt(note, "before")
	if err := p.onceWriters.send(note, "before", n.url("")); err != nil {
		return err
	}
	p.onceWriters.ledger.acked(note, number, n.name, time.Now())
	_, err = fetch(p.t.Context(), p.onceWriters.http, n.url("/v1/publish"), &request{
		json: `{"source":"location","key":"manual","locationType":"unspecified"}`, token: p.cluster.issuer.userToken(onceTenant, who),
	})
	var r *refusal // unknown where no other node has completed the record in time
	if err != nil && (!errors.As(err, &r) || r.code != "outcome_unknown") {
		return err
	}
	return errors.Join(n.signal(killSignal), p.ended(n))
}

// ownedBy returns a new once-writer whom the node owns.
func ownedBy(n *node) (int, error) {
	v, err := n.view()
	if err != nil {
		return 0, err
	}
	table, err := v.table()
	if err != nil {
		return 0, err
	}
	keep, err := presence.ParseTenant(onceTenant)
	if err != nil {
		return 0, err
	}
	for who := range shard.Count {
		who += 1 << 22
		if m, ok := table.Owner((presence.UserID{Tenant: keep, MRI: userMRI(who)}).Shard()); ok && m.ID == v.Self {
			return who, nil
		}
	}
	return 0, fmt.Errorf("%s owns nobody", n.name)
}
