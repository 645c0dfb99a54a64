//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"rollcall/load/identity"
	"rollcall/load/target"
)

// system is one server under test, and a column of the table.
type system struct {
	name    string
	start   func(context.Context, *run) (*server, error)
	version []string // the command that prints the server's version; nil for Rollcall
}

const ours = "Rollcall"

// comparison defines the systems and loads of one table.
type comparison struct {
	part     string        // name of the Markdown file's marked part, and of the make target
	users    int           // default of -users; 0 if the plays have their own numbers
	duration time.Duration // default of -duration
	systems  []system
	plays    []play
	table    func(results, []system) string
}

// singleServers compares one node with servers that store nothing.
func (o *options) singleServers() comparison {
	floor := system{name: "floor", start: nodeOf(target.Config{Command: []string{o.node, "loadtest"}, Floor: true})}
	return comparison{
		part: "compare", users: 5000, duration: 4 * time.Second,
		systems: slices.Concat([]system{floor}, singlePeers(), o.builds(1)),
		plays: []play{inTurn(
			load{name: "steady", rate: 200}, load{name: "busy", inFlight: 64},
			load{name: "overload", inFlight: 1024}, load{name: "hot", inFlight: 8, hot: true},
		)},
		table: results.table,
	}
}

func singlePeers() []system {
	return []system{
		{name: mqttBroker, start: startMosquitto, version: []string{mqttBroker, "-h"}},
		{name: "NATS", start: startNATS, version: []string{natsServer, "-v"}},
		{name: "Centrifugo", start: startCentrifugo, version: []string{"centrifugo", "version"}},
	}
}

// builds returns the builds of Rollcall to measure, each with the given number of nodes.
func (o *options) builds(nodes int) (all []system) {
	if o.before != "" {
		all = append(all, system{name: "before", start: nodeOf(target.Config{Command: []string{o.before}, Nodes: nodes})})
	}
	return append(all, system{name: ours, start: nodeOf(target.Config{Command: []string{o.node}, Nodes: nodes})})
}

func (s *system) isPeer() bool { return s.version != nil }

// title returns the system's name, with its version if the program prints one.
func (s *system) title() string {
	if !s.isPeer() {
		return s.name
	}
	text, _ := exec.Command(s.version[0], s.version[1:]...).Output() // ignore the status: one peer fails after printing its help
	if version := regexp.MustCompile(`\d+\.\d+\.\d+`).Find(text); version != nil && string(version) != "0.0.0" {
		return s.name + " " + string(version)
	}
	return s.name
}

// server is a running system.
type server struct {
	nodes     []*target.Node
	keys      *identity.KeyServer
	speak     func() protocol
	visit     func(*member) visitor // replaces speak with -rooms
	post      poster                // publishes for the hot user; if nil, that user's own connection does
	postsAll  bool                  // if true, all users publish through post, not just the hot one
	skips     bool                  // the server may skip a state that a newer one has replaced
	keepAlive time.Duration         // the interval at which a peer's clients ping by default; 0 if only the server does
}

func (s *server) stop() (err error) {
	for _, n := range s.nodes {
		err = errors.Join(err, n.Kill())
	}
	if s.keys != nil {
		err = errors.Join(err, s.keys.Close())
	}
	return err
}

// usage returns the CPU time and the resident bytes of all nodes together.
func (s *server) usage() (cpu time.Duration, memory float64) {
	for _, n := range s.nodes {
		cpu, memory = cpu+processTime(n.PID()), memory+resident(n.PID())
	}
	return cpu, memory
}

// wakeUps returns how often the threads of all nodes have been woken.
func (s *server) wakeUps() (count float64) {
	for _, n := range s.nodes {
		count += sleeps(n.PID())
	}
	return count
}

// metrics returns the sum of the metrics of Rollcall's nodes, and zeros for another system.
func (s *server) metrics(ctx context.Context) (target.Sample, error) {
	if s.keys == nil {
		return target.Sample{}, nil
	}
	var admins []string
	for _, n := range s.nodes {
		admins = append(admins, n.Admin)
	}
	return target.Scrape(ctx, admins)
}

func (s *server) ports() (all []int) {
	for _, n := range s.nodes {
		all = append(all, int(address(n).Port()))
	}
	return all
}

func address(n *target.Node) netip.AddrPort {
	return netip.MustParseAddrPort(n.URL[strings.LastIndexByte(n.URL, '/')+1:])
}

// withTLS returns a part of a peer's configuration if the run has TLS. Its two %s stand for the certificate and the key.
func (r *run) withTLS(format string) string {
	if r.tls == nil {
		return ""
	}
	return fmt.Sprintf(format, r.tls.file, r.tls.key)
}

// startPeer runs a program with a configuration file, in whose text %d stands for the port.
func (r *run) startPeer(ctx context.Context, program, file, text string) ([]*target.Node, error) {
	file = filepath.Join(r.dir, file)
	n, err := target.StartProgram(ctx, program, r.dir, func(port int) ([]string, error) {
		return r.cpus.pinned(program, "-c", file), os.WriteFile(file, fmt.Appendf(nil, text, port), 0o600)
	})
	return []*target.Node{n}, err
}

// topic returns the name of the user's topic or key on the servers other than Rollcall.
func topic(user int) string { return fmt.Sprintf("p%08d", user) }
