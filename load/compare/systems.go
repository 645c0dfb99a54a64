//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"rollcall/load/identity"
	"rollcall/load/target"
)

// system is a column of the table.
type system struct {
	name    string
	start   func(context.Context, *run) (*server, error)
	version []string // the command that prints it; only peers have one
}

const ours = "Rollcall"

func systems(node, before string) []system {
	all := []system{
		{name: "floor", start: nodeOf(target.Config{Command: []string{node, "loadtest"}, Floor: true})},
		{name: mqttBroker, start: startMosquitto, version: []string{mqttBroker, "-h"}},
		{name: "NATS", start: startNATS, version: []string{"nats-server", "-v"}},
		{name: "Centrifugo", start: startCentrifugo, version: []string{"centrifugo", "version"}},
	}
	if before != "" {
		all = append(all, system{name: "before", start: nodeOf(target.Config{Command: []string{before}})})
	}
	return append(all, system{name: ours, start: nodeOf(target.Config{Command: []string{node}})})
}

func (s *system) isPeer() bool { return s.version != nil }

// title is the name, with the version where the program knows it.
func (s *system) title() string {
	if !s.isPeer() {
		return s.name
	}
	text, _ := exec.Command(s.version[0], s.version[1:]...).Output() // one of them ends its help with a failure
	if version := regexp.MustCompile(`\d+\.\d+\.\d+`).Find(text); version != nil && string(version) != "0.0.0" {
		return s.name + " " + string(version)
	}
	return s.name
}

// server is a system that runs.
type server struct {
	*target.Node
	keys     *identity.KeyServer
	speak    func() protocol
	post     poster // publishes for the hot user; nil: its own connection does
	postsAll bool   // and for all others
	skips    bool   // states that a newer one has overtaken
}

func (s *server) stop() error {
	if s.keys != nil {
		return errors.Join(s.Kill(), s.keys.Close())
	}
	return s.Kill()
}

// startPeer runs a program with a configuration file, in whose text %d stands for the port.
func (r *run) startPeer(ctx context.Context, program, file, text string) (*target.Node, error) {
	file = filepath.Join(r.dir, file)
	return target.StartProgram(ctx, program, r.dir, func(port int) ([]string, error) {
		return r.cpus.pinned(program, "-c", file), os.WriteFile(file, fmt.Appendf(nil, text, port), 0o600)
	})
}

// topic is a user's name at the peers.
func topic(user int) string { return fmt.Sprintf("p%08d", user) }
