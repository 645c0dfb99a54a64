package graph

import (
	"time"

	"rollcall/presence"
)

// MaxApps bounds a Throttle.
const MaxApps = maxApps

// Throttle exposes the per-application rate limiter to the tests.
type Throttle struct{ throttle }

// Admit takes one request of an application.
func (t *Throttle) Admit(tenant presence.TenantID, id string, now time.Time) error {
	return t.admit(app{tenant, id}, now)
}

// Len is the number of applications that it remembers.
func (t *Throttle) Len() int { return len(t.buckets) }

// Routes are the methods and names of all paths, as in "GET me/presence".
func Routes() (all []string) {
	for name, methods := range table() {
		for method := range methods {
			all = append(all, method+" "+name)
		}
	}
	return all
}
