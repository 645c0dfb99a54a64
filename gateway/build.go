package gateway

import (
	"fmt"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
)

// Build names the program that a node runs.
type Build struct {
	Version  string
	Revision string // the commit; empty: not known
}

// String is the line that --version prints.
func (b Build) String() string {
	commit := ""
	if b.Revision != "" {
		commit = fmt.Sprintf("commit %.12s, ", b.Revision)
	}
	return fmt.Sprintf("rollcall %s (%s%s, %s/%s)", b.Version, commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func (b Build) metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "build_info", Help: "Always 1; the labels say which program the node runs.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Revision, "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}
