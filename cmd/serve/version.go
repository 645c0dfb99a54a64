package serve

import (
	"fmt"
	"runtime/debug"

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
