//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"rollcall/load/report"
	"rollcall/load/target"
)

type options struct {
	rounds, users        int
	duration             time.Duration
	systems, loads       regexp.Regexp
	node, before, commit string
	into                 string
	cluster, perContact  bool
	rooms, day, unpinned bool
	storedLists, bare    bool
}

func main() {
	var o options
	all := regexp.MustCompile(".")
	flag.IntVar(&o.rounds, "rounds", 3, "runs of each system, taken in turn; the table has the medians")
	flag.IntVar(&o.users, "users", 0, "connections, each of one user (default 5000, with -cluster 2000)")
	flag.DurationVar(&o.duration, "duration", 0, "measured time of each load (default 4s, with -cluster 5s, with -rooms 10s, with -day 25s)")
	flag.BoolVar(&o.day, "day", false, "compare the cost of a working day with TLS, on all CPUs")
	flag.BoolVar(&o.unpinned, "all-cpus", false, "the servers may use all CPUs, as they always do with -day")
	flag.BoolVar(&o.cluster, "cluster", false, "compare three nodes with three NATS servers and a replicated key-value bucket")
	flag.BoolVar(&o.rooms, "rooms", false, "compare rooms with Centrifugo's presence")
	flag.BoolVar(&o.perContact, "watcher-per-contact", false, "with -cluster: a NATS client has one watcher for each contact, not one for all")
	flag.BoolVar(&o.storedLists, "stored-lists", false, "Rollcall stores the watch lists, which the TypeScript SDK asks it not to")
	flag.BoolVar(&o.bare, "bare", false, "measure only logins without watches")
	flag.TextVar(&o.systems, "systems", all, "only the systems that match this `regexp`")
	flag.TextVar(&o.loads, "loads", all, "only the loads that match this `regexp`: steady, busy, overload, hot; with -day looking, quiet, defaults; with -rooms typing, fill, reconnect, count, idle")
	flag.StringVar(&o.node, "node", "bin/node", "Rollcall's `program`; the others are looked for in PATH")
	flag.StringVar(&o.before, "before", "", "another `program` of Rollcall, measured as the system \"before\"")
	flag.StringVar(&o.commit, "commit", "unknown", "of the node, for the printed heading")
	flag.StringVar(&o.into, "into", "", "Markdown `file` whose part between the markers of compare, compare-day, compare-cluster or compare-rooms is rewritten")
	flag.Parse()
	debug.SetGCPercent(800)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.compare(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// choose returns the comparison that the flags ask for, and fills in their defaults.
func (o *options) choose() (comparison, error) {
	c := o.singleServers()
	switch {
	case o.rooms && (o.cluster || o.bare || o.storedLists || o.users != 0):
		return c, errors.New("-rooms has its own scenarios: leave out -cluster, -bare, -stored-lists and -users")
	case o.day && (o.rooms || o.cluster || o.bare):
		return c, errors.New("-day has its own systems and loads: leave out -rooms, -cluster and -bare")
	case o.day:
		c = o.days()
		o.unpinned = true
	case o.rooms:
		c = o.roomServers()
	case o.cluster:
		c = o.clusters()
	}
	o.users, o.duration = cmp.Or(o.users, c.users), cmp.Or(o.duration, c.duration)
	c.systems = slices.DeleteFunc(c.systems, func(s system) bool { return !o.systems.MatchString(s.name) })
	switch {
	case len(c.plays) == 0:
		return c, errors.New("-loads matches none of typing, fill, reconnect, count and idle")
	case o.rounds < 1 || !o.rooms && o.users <= 2*contacts || o.duration <= 0 || len(c.systems) == 0:
		return c, fmt.Errorf("want a round, a duration, a system and more than %d users", 2*contacts)
	}
	return c, nil
}

func (o *options) compare(ctx context.Context, out io.Writer) error {
	c, err := o.choose()
	if err != nil {
		return err
	}
	var cpus cpus
	if !o.unpinned {
		if cpus, err = takeCPUs(); err != nil {
			return err
		}
	}
	measured := results{}
	for range o.rounds {
		for _, play := range c.plays {
			for _, s := range c.systems {
				r := run{options: o, system: s, cpus: cpus, log: out, figures: figures{}}
				if err := play(ctx, &r); err != nil {
					return fmt.Errorf("%s: %w", s.name, err)
				}
				measured[s.name] = append(measured[s.name], r.figures)
			}
		}
	}
	runs := "one run"
	if o.rounds > 1 {
		runs = fmt.Sprintf("medians of %d runs", o.rounds)
	}
	if o.users > 0 {
		runs = fmt.Sprintf("%d connections, %s", o.users, runs)
	} else {
		runs = fmt.Sprintf("Scenarios of %s, %s", o.duration, runs)
	}
	text := fmt.Sprintf("Rollcall %s on %s. %s, in which other processes took at most %.2f CPUs.\n\n%s",
		versionOf(ctx, o.node), target.Describe(), runs, measured.highest("others"), c.table(measured, c.systems))
	_, err = fmt.Fprintf(out, "\ncommit %s, %s", o.commit, text)
	return errors.Join(err, o.rewrite(c.part, text))
}

// versionOf returns the version that a program of Rollcall reports. The first release reports none.
func versionOf(ctx context.Context, program string) string {
	out, err := exec.CommandContext(ctx, program, "--version").Output()
	if words := strings.Fields(string(out)); err == nil && len(words) > 1 {
		return words[1]
	}
	return "of an unknown version"
}

func (o *options) rewrite(part, text string) error {
	if o.into == "" {
		return nil
	}
	old, err := os.ReadFile(o.into)
	if err != nil {
		return err
	}
	page, err := report.ReplacePart(string(old), part, text)
	if err != nil {
		return fmt.Errorf("%s: %w", o.into, err)
	}
	return os.WriteFile(o.into, []byte(page), 0o644)
}
