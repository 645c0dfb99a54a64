package client

import (
	"cmp"
	"runtime/debug"
	"sync"
)

// userAgent returns the User-Agent header, which operators see in the list of connections.
var userAgent = sync.OnceValue(func() string {
	version := "devel" // also used if a local directory replaces the module
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if v := cmp.Or(m.Replace, m).Version; m.Path == "rollcall" && v != "" && v != "(devel)" {
				version = v
			}
		}
	}
	return "rollcall-go/" + version
})
