package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/wheel"
)

const (
	joinPoll   = 20 * time.Millisecond // interval between the steps of a node that has just met others
	restPoll   = 250 * time.Millisecond
	askTimeout = 5 * time.Second
	// firstAskTimeout applies during meetTime. A member drops its answer if it is just removing the node's previous process.
	firstAskTimeout = 500 * time.Millisecond
	// refusalPause is the time after which a refused node applies again. Either side may have new settings by then.
	refusalPause = 2 * time.Second
	// trialTime is how long a new cluster with data waits for nodes that its seeds do not name yet, before its identity is final.
	trialTime = 10 * time.Minute
)

var errMembersGone = errors.New("the members that this node has seen are gone, and none has filled it. " +
	"Start them again, or restart this node to begin a new cluster")

func errSilentSeeds(seeds []string) error {
	return fmt.Errorf("this node is empty, and a seed that does not answer may have the cluster's data: %s. Start it, or mend the network. "+
		"If its disk is lost, restore a backup with --replace. To begin a new cluster without it, remove it from --join or from the file that this names",
		strings.Join(seeds, ", "))
}

// Run applies to the node's cluster or founds it, and follows the other members' identities until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	for {
		k.step(ctx)
		wait := restPoll
		if !k.Identity().Filled && k.meeting() || k.unheard.Load() {
			wait = joinPoll
		}
		select {
		case <-k.wake:
		case <-wheel.Tick(wait):
		case <-ctx.Done():
			return
		}
	}
}

// meeting reports whether gossip has only just reported the first nodes.
func (k *Keeper) meeting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Since(k.listed) < meetTime
}

func (k *Keeper) step(ctx context.Context) {
	k.save()
	k.followOlder()
	k.followUsers()
	v, own := k.view(), k.Identity()
	k.observe(ctx, v)
	to, err := sponsors(own, v.others())
	switch {
	case err != nil, k.stoodBack, k.askingSeeds():
	case len(to) > 0:
		k.sawOthers = k.sawOthers || identityOf(to[0]).Established()
		if !time.Now().Before(k.retryAt) {
			k.report(k.apply(ctx, v, to), identityOf(to[0]).ID)
		}
	case own.Filled:
		k.report(nil, 0)
		k.mature(v)
	case k.sawOthers || own.ID != 0:
		k.report(errMembersGone, 0)
	case own.Restored == 0 && len(k.cfg.Host.Search().Silent) > 0:
		// Empty nodes that began a cluster without that seed would serve revoked users, and their backups would count as complete.
		k.report(errSilentSeeds(k.cfg.Host.Search().Silent), 0)
	case k.mayFound(v):
		k.set(k.found(own))
		k.cfg.Log.Info("no node that was found has a cluster's data, so a new cluster begins", "identity", k.Identity().ID.String())
	}
}

// followUsers announces when a newcomer has fetched its users.
func (k *Keeper) followUsers() {
	if own := k.Identity(); own.Filled && own.LacksUsers && k.cfg.Host.CaughtUp() {
		own.LacksUsers = false
		k.set(own)
	}
}

// observe notes when the members know this node.
func (k *Keeper) observe(ctx context.Context, v *view) {
	if k.unheard.Load() {
		ctx, cancel := context.WithDeadline(ctx, k.filledAt.Add(meetTime))
		defer cancel()
		k.unheard.Store(slices.ContainsFunc(k.reached(v.fellows), func(m topology.Member) bool {
			d, err := k.ask(ctx, v, m, askTimeout)
			return err == nil && !d.Admitted && ctx.Err() == nil
		}))
	}
}

// stores returns the ids of the admitted members that store users.
func (k *Keeper) stores() (ids []string) {
	for _, m := range k.cfg.Host.Admitted() {
		if m.Roles&topology.Presence != 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// report records the result of an application to a cluster.
func (k *Keeper) report(err error, cluster topology.ClusterID) {
	r, refused := errors.AsType[*refusal](err)
	if refused {
		k.retryAt = time.Now().Add(refusalPause)
	} else if err != nil && k.meeting() {
		return // connections are still being made
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.failure = err; refused && r.Foreign {
		k.rejected = cluster
	}
}

// mayFound reports whether this node is the one that begins a cluster of new nodes. Several may do so at once, because
// their identities are not final.
func (k *Keeper) mayFound(v *view) bool {
	fresh := slices.DeleteFunc(v.others(), func(m topology.Member) bool { return identityOf(m).ID != 0 })
	reached := k.reached(fresh)
	switch {
	case !k.hasJudgedSeeds(v):
		return false
	case len(reached) == 0:
		return len(v.unchecked) == 0 && (!k.cfg.HasSeeds || len(k.refused(v)) == 0)
	case len(reached) < len(fresh) && k.meeting():
		return false
	}
	return !slices.ContainsFunc(reached, func(m topology.Member) bool { return foundsBefore(m, v.self) })
}

// hasJudgedSeeds reports whether a search has ended, and each node that the seeds lead to is in the view or was refused.
// Gossip reports a node a little after the search has found it.
func (k *Keeper) hasJudgedSeeds(v *view) bool {
	search, judged := k.cfg.Host.Search(), map[string]bool{}
	for _, m := range v.gossiped {
		judged[m.ID] = true
	}
	for _, x := range k.refused(v) {
		judged[x.ID] = true
	}
	return search.Tried && len(v.gossiped) > 0 && !slices.ContainsFunc(search.Nodes, func(id string) bool { return !judged[id] })
}

func (k *Keeper) reached(list []topology.Member) []topology.Member {
	return slices.DeleteFunc(slices.Clone(list), func(m topology.Member) bool { return !k.cfg.Host.Reached(m.ID) })
}

// mature marks the identity as final when that has become true.
func (k *Keeper) mature(v *view) {
	if own := identityOf(v.self); !own.Final && k.isFinal(v) {
		own.Final = true
		k.set(own)
	}
}

// isFinal reports whether the cluster has data to protect, and no reason left to expect another part of itself.
func (k *Keeper) isFinal(v *view) bool {
	own := identityOf(v.self)
	if slices.ContainsFunc(k.reached(v.fellows), func(m topology.Member) bool { return identityOf(m).ID == own.ID && identityOf(m).Final }) {
		return true
	}
	if k.dataSince.IsZero() && k.cfg.Host.HasData() {
		k.dataSince = time.Now()
	}
	agreed := !slices.ContainsFunc(v.others(), func(m topology.Member) bool { return identityOf(m).Filled && identityOf(m).ID != own.ID })
	s := k.cfg.Host.Search()
	knowsAll := s.Met && !s.Dynamic || own.Inherited && !k.record.NoRoster
	whole := agreed && len(v.fellows) > 0 && s.Whole && knowsAll
	return !k.dataSince.IsZero() && (whole || !own.Inherited && time.Since(k.dataSince) >= trialTime)
}

// apply has one of a cluster's members check this node, fetches that cluster's table, and takes its identity.
func (k *Keeper) apply(ctx context.Context, v *view, members []topology.Member) error {
	reached := k.reached(members)
	if len(reached) == 0 {
		return unreachable(members[0])
	}
	k.turn++
	sponsor, own := reached[k.turn%len(reached)], identityOf(v.self)
	timeout := askTimeout
	if k.meeting() {
		timeout = firstAskTimeout
	}
	d, err := k.ask(ctx, v, sponsor, timeout)
	if err != nil {
		return err
	}
	newcomer := !k.IsMember(sponsor)
	d.Identity.LacksUsers = own.LacksUsers || newcomer && d.mayHaveUsers() && k.cfg.Self.Roles&topology.Presence != 0
	// New nodes that take restored data in must not merge with a directory from before that restore.
	d.Identity.Final = d.Identity.Final || !d.Identity.Inherited && (own.Restored != 0 || own.Final)
	if own.ID == 0 && d.Identity.Established() {
		bound := d.Identity // from now on the directory may hold some of this cluster's rows
		bound.Filled = false
		k.set(bound)
	}
	if newcomer {
		if err := k.fill(ctx, v, append([]string{sponsor.ID}, d.Stores...)); err != nil {
			return err
		}
		k.filledAt = time.Now()
		k.unheard.Store(true)
	}
	k.set(d.Identity)
	k.cfg.Log.Info("a member has checked this node, which now has the cluster's identity", "member", sponsor.ID, "identity", d.Identity.ID.String())
	return nil
}

func unreachable(m topology.Member) error {
	return fmt.Errorf("%w, but cannot reach the member at %s. Open the peer port in both directions, and look for a refused certificate in the log", errUnfilled, m.Addr)
}

// ask sends this node's application to a member.
func (k *Keeper) ask(ctx context.Context, v *view, sponsor topology.Member, timeout time.Duration) (d decision, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	text, err := json.Marshal(k.application(v))
	if err == nil {
		text, err = k.cfg.Host.Ask(ctx, sponsor.ID, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	switch {
	case err != nil:
		return d, fmt.Errorf("%w (%w)", unreachable(sponsor), err)
	case d.Refusal != nil && d.Refusal.Foreign:
		k.remember(sponsor, "", unchecked, stranger(sponsor, identityOf(v.self)))
		fallthrough
	case d.Refusal != nil:
		return d, fmt.Errorf("the cluster refuses this node: %w", d.Refusal)
	case d.Identity.ID != identityOf(sponsor).ID:
		return d, errUnfilled // the sponsor has joined another cluster meanwhile
	}
	return d, nil
}

// fill fetches the table from each of the members. That also proves that they and this node can answer each other.
func (k *Keeper) fill(ctx context.Context, v *view, members []string) error {
	others := v.others()
	for _, id := range members {
		switch i := slices.IndexFunc(others, func(m topology.Member) bool { return m.ID == id }); {
		case id == v.self.ID:
		case i < 0:
			return fmt.Errorf("%w, but gossip does not report the member %s. Open the gossip port in both directions", errUnfilled, id)
		case !k.cfg.Host.Reached(id):
			return unreachable(others[i])
		default:
			if err := k.cfg.Host.Fill(ctx, others[i]); err != nil {
				return fmt.Errorf("%w, but could not fetch and store that of the member at %s: %w", errUnfilled, others[i].Addr, err)
			}
		}
	}
	return nil
}

func (k *Keeper) application(v *view) *application {
	h := k.cfg.Host
	s := h.Search()
	a := &application{Node: v.self.ID, Fellows: append(h.Roster(), v.self.ID), HasData: h.HasData(), Seeded: s.Nodes, UserIDs: h.UserIDs()}
	if len(s.Addrs) == 0 {
		a.Gossip = s.Addr
	}
	for _, m := range v.fellows {
		a.Fellows = append(a.Fellows, m.ID)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	a.Record = k.record
	return a
}

// emptyAddresses returns the addresses of the nodes that no cluster has filled.
func emptyAddresses(v *view) (addrs []string) {
	for _, m := range v.unchecked {
		if !identityOf(m).Filled {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// Answer checks the application of another node.
func (k *Keeper) Answer(_ context.Context, question []byte) ([]byte, error) {
	var a application
	if err := json.Unmarshal(question, &a); err != nil {
		return nil, err
	}
	v, h := k.view(), k.cfg.Host
	own, others := k.application(v), v.others()
	i := slices.IndexFunc(others, func(m topology.Member) bool { return m.ID == a.Node })
	if i < 0 || !own.Record.Filled || k.superseded(v) != nil {
		return nil, errors.New("it cannot check this node now")
	}
	d, applicant := decision{Identity: own.Record.Identity, Stores: k.stores(), HasData: own.HasData}, others[i]
	d.Admitted = slices.ContainsFunc(h.Admitted(), func(m topology.Member) bool { return m.ID == a.Node && m.Roles != 0 })
	doubt := h.Vouches(emptyAddresses(v))
	switch err := h.CheckUserIDs(a.UserIDs); {
	case related(&a, own):
	case !mayMerge(&a, own, slices.Contains(h.Search().Addresses, a.Gossip)):
		d.Refusal = stranger(applicant, d.Identity)
	case doubt != nil && !a.HasData:
		d.Refusal = &refusal{
			Cause:  fmt.Sprintf("the node at %s is empty, and the member at %s may lack data", applicant.Addr, v.self.Addr),
			Remedy: "That member says: " + doubt.Error(),
		}
	case err != nil:
		d.Refusal = &refusal{Cause: fmt.Sprintf("on the node at %s, %v", applicant.Addr, err), Remedy: a.UserIDs.Remedy()}
	}
	if d.Refusal != nil {
		k.remember(applicant, "", unchecked, d.Refusal)
		k.warnings.Warn(applicant.Addr, "a node was refused", "error", d.Refusal)
	}
	return json.Marshal(d)
}
