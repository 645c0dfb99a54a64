package client

import (
	"cmp"
	"runtime/debug"
	"sync"
)

// userAgent is what operators see of this client in their list of connections.
var userAgent = sync.OnceValue(func() string {
	version := "devel" // also of a directory that replaces the module
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if v := cmp.Or(m.Replace, m).Version; m.Path == "rollcall" && v != "" && v != "(devel)" {
				version = v
			}
		}
	}
	return "rollcall-go/" + version
})
