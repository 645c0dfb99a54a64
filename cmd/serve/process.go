package serve

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/alecthomas/kong"

	"rollcall/gateway"
)

// version is set by a release's build: -ldflags "-X rollcall/cmd/serve.version=1.2.3".
var version string

// VersionFlag is a program's --version.
type VersionFlag bool

// BeforeReset is called by kong before any setting is read.
func (VersionFlag) BeforeReset(k *kong.Kong) error {
	if _, err := fmt.Fprintln(k.Stdout, Build()); err != nil {
		return err
	}
	k.Exit(0)
	return nil
}

// Build says which program this is.
func Build() gateway.Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return buildOf(version, info)
}

func buildOf(stamped string, info *debug.BuildInfo) gateway.Build {
	b := gateway.Build{Version: stamped}
	module := &info.Main
	if module.Replace != nil { // built from another module, by its replace line
		module = module.Replace
	}
	if b.Version == "" {
		b.Version = module.Version
	}
	if b.Version == "" || b.Version == "(devel)" {
		b.Version = "devel"
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			b.Revision = s.Value
		}
	}
	return b
}

// Program is what help and advice call the program: rollcall where it is installed,
// since node is also the name of Node.js, and node in a checkout.
func Program() string {
	if strings.HasPrefix(strings.ToLower(filepath.Base(os.Args[0])), "rollcall") {
		return "rollcall"
	}
	return "node"
}

// Signalled is a context that the first SIGTERM or SIGINT ends. By then the next
// one ends the process at once: nobody who sees that the first was heard has to
// say it three times. signal.NotifyContext has no such order.
func Signalled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGTERM, syscall.SIGINT)
	go func() { // ends with the process if not before
		<-heard
		signal.Stop(heard)
		cancel()
	}()
	return ctx
}

// hangups gets SIGHUP for the rest of the process: it must not end a node that starts or drains.
func hangups() <-chan os.Signal {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP)
	return heard
}

// limitMemory bounds the process by nine tenths of what its container or service
// may have, where that is limited and GOMEMLIMIT does not say otherwise.
func limitMemory(log *slog.Logger, allowed memlimit.Provider) {
	before := debug.SetMemoryLimit(-1)
	limit, err := memlimit.Set(memlimit.WithRatio(0.9), memlimit.WithProvider(allowed))
	switch {
	case err != nil: // also where there are no such limits
		log.Debug("no memory limit was found", "error", err)
	case limit != before:
		log.Info("memory is limited to nine tenths of what the process may have; GOMEMLIMIT sets another limit", "MiB", limit>>20)
	}
}
