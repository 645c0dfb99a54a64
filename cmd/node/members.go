package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"rollcall/gateway"
)

// Members are the flags of node members.
type Members struct {
	ClusterView `embed:""`
}

// Run shows the members of the cluster as one of them sees it.
func (m *Members) Run(ctx context.Context) error { return m.run(ctx, os.Stdout) }

func (m *Members) run(ctx context.Context, out io.Writer) error {
	return m.show(ctx, out, "", drawMembers)
}

// drawMembers shows ages; without now, times.
func drawMembers(out io.Writer, r *gateway.ClusterReport, now time.Time) {
	var b strings.Builder
	b.WriteString(heading(r) + "\n\n")
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	writeRow(w, "", "ID", "STATE", "SINCE", "ZONE", "ROLES", "PEER ADDRESS", "CLIENTS", "PROTOCOL", "SHARDS", "UP", "NAME", "VERSION")
	for i := range r.Members {
		writeRow(w, memberCells(r, &r.Members[i], now)...)
	}
	_ = w.Flush() // into memory
	b.WriteString("\n* answers\n" + replicationLine(r) + keyLines(r) + warnings(r))
	_, _ = io.WriteString(out, trimmed(b.String())) // into memory
}

// heading says whose view this is and which table it has.
func heading(r *gateway.ClusterReport) string {
	if r.Cluster == "" {
		return fmt.Sprintf("node %s is alone (epoch %d)", labelIn(r, r.Self), r.Epoch)
	}
	live := 0
	for _, m := range r.Members {
		if m.State == "alive" || m.State == "suspect" {
			live++
		}
	}
	text := fmt.Sprintf("cluster %s: %d members, epoch %d, table %s, gossip %s", r.Cluster, live, r.Epoch, r.TableHash, r.Gossip.Addr)
	if r.Gossip.Expect > 1 {
		text += fmt.Sprintf(", %d expected", r.Gossip.Expect)
	}
	return text
}

func memberCells(r *gateway.ClusterReport, m *gateway.MemberReport, now time.Time) []string {
	mark, state, up := " ", m.State, ""
	if m.ID == r.Self {
		mark = "*"
	}
	if m.Leaving && state == "alive" {
		state = "leaving"
	}
	if m.SlowDisk && state == "alive" {
		state = "slow-disk"
	}
	if m.State == "alive" || m.State == "suspect" {
		up = ageOrTime(time.UnixMilli(int64(m.Incarnation)), now)
	}
	return []string{
		mark, m.ID, state, ageOrTime(m.Since, now), m.Zone, strings.Join(m.Roles, ","), m.Addr, m.URL,
		strconv.FormatUint(uint64(m.Protocol), 10), strconv.Itoa(m.Shards), up, m.Name, m.Version,
	}
}

// ageOrTime is the time since then, or when then was.
func ageOrTime(then, now time.Time) string {
	if now.IsZero() {
		return then.Local().Format("01-02T15:04:05")
	}
	return age(now.Sub(then))
}

// replicationLine says how well what the node holds is copied.
func replicationLine(r *gateway.ClusterReport) string {
	c := r.Copies
	if r.Cluster == "" {
		return ""
	}
	return fmt.Sprintf("copies of %s: durability %d; shards: %d unsettled, %d being fetched, %d kept for others\n",
		labelIn(r, r.Self), c.Durability, c.Unsettled, c.Pulls, c.Extra)
}

// keyLines say which gossip keys the live members have: one line where all have the same.
func keyLines(r *gateway.ClusterReport) string {
	const unknown = "not told"
	holders := map[string][]string{}
	for _, m := range r.Members {
		if m.State != "alive" && m.State != "suspect" {
			continue
		}
		keys := unknown
		if len(m.GossipKeys) > 0 {
			keys = m.GossipKeys[0] + " encrypts"
		}
		if len(m.GossipKeys) > 1 {
			keys += ", also accepted: " + strings.Join(m.GossipKeys[1:], " ")
		}
		holders[keys] = append(holders[keys], memberLabel(m.Name, m.ID))
	}
	var b strings.Builder
	for _, keys := range slices.Sorted(maps.Keys(holders)) {
		if len(holders) > 1 {
			fmt.Fprintf(&b, "gossip keys of %s: %s\n", strings.Join(holders[keys], ", "), plain(keys))
		} else if keys != unknown {
			fmt.Fprintf(&b, "gossip keys of all members: %s\n", plain(keys))
		}
	}
	return b.String()
}

// memberLabel is a member in a sentence. The id comes first: scripts read it, and names need not be unique.
func memberLabel(name, id string) string {
	if name == "" {
		return plain(id)
	}
	return plain(id + " (" + name + ")")
}

func labelIn(r *gateway.ClusterReport, id string) string { return memberLabel(nameIn(r, id), id) }

func nameIn(r *gateway.ClusterReport, id string) string {
	for _, m := range r.Members {
		if m.ID == id {
			return m.Name
		}
	}
	return ""
}

// warnings are what an operator should look at.
func warnings(r *gateway.ClusterReport) string {
	var b strings.Builder
	for _, m := range r.Members {
		if m.State == "suspect" {
			fmt.Fprintf(&b, "! %s does not answer everybody: it is declared dead unless it does soon\n", memberLabel(m.Name, m.ID))
		}
	}
	for _, m := range r.Members {
		if m.State == "alive" && !m.Admitted {
			fmt.Fprintf(&b, "! %s takes no part for %s, which has not reached its data port %s yet\n", memberLabel(m.Name, m.ID), labelIn(r, r.Self), plain(m.Addr))
		}
	}
	if g := r.Gossip; g != nil && g.NotReady != "" {
		fmt.Fprintf(&b, "! %s is not ready: %s\n", labelIn(r, r.Self), plain(g.NotReady))
	}
	if g := r.Gossip; g != nil && g.LastJoin != "" {
		fmt.Fprintf(&b, "! the last join of %s failed: %s\n", plain(strings.Join(g.Seeds, ", ")), plain(g.LastJoin))
	}
	for _, p := range r.Peers {
		if p.Shed+p.Lost > 0 {
			fmt.Fprintf(&b, "! to %s: %d messages shed, %d lost\n", labelIn(r, p.ID), p.Shed, p.Lost)
		}
	}
	return b.String()
}

// writeRow writes cells, which may be another node's words.
func writeRow(w io.Writer, cells ...string) {
	for i, c := range cells {
		if c = plain(c); c == "" && i > 0 {
			c = "-"
		}
		cells[i] = c
	}
	_, _ = fmt.Fprintln(w, strings.Join(cells, "\t")) // into memory
}

// trimmed has no spaces at the ends of lines.
func trimmed(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = strings.TrimRight(l, " ")
	}
	return strings.Join(lines, "\n")
}
