package teams

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/internal/connectors/entra"
	"rollcall/internal/connectors/remote"
)

// The shortest and the longest pause after Graph has throttled a request.
const (
	minPause = 5 * time.Second
	maxPause = time.Hour
)

// pacedGraph sends no request while Graph has asked for a pause. It is safe for concurrent use.
type pacedGraph struct {
	*entra.Graph
	requests *prometheus.CounterVec

	mu          sync.Mutex
	pausedUntil time.Time
	refusal     error // the answer that has asked for the pause
}

// call sends a request that needs an application permission. During a pause it returns the error that began it.
func (g *pacedGraph) call(ctx context.Context, permission, path string, body, answer any) error {
	g.mu.Lock()
	paused, err := time.Now().Before(g.pausedUntil), g.refusal
	g.mu.Unlock()
	if paused {
		return err
	}
	err = g.JSON(ctx, g.URL+"/v1.0"+path, body, answer)
	result := "ok"
	if asked, throttled := remote.Throttled(err); throttled {
		result = "throttled"
		g.pause(min(max(asked, minPause), maxPause), err)
	} else if err != nil {
		result = "failed"
	}
	g.requests.WithLabelValues(result).Inc()
	if answered(err, http.StatusForbidden) {
		return fmt.Errorf("%w: grant the application permission %s", err, permission)
	}
	return err
}

func (g *pacedGraph) pause(d time.Duration, refusal error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if until := time.Now().Add(d); until.After(g.pausedUntil) {
		g.pausedUntil, g.refusal = until, refusal
	}
}

// answered reports whether Graph itself, and not the sign-in, has answered with one of the statuses.
func answered(err error, statuses ...int) bool {
	return remote.HasStatus(err, statuses...) && !errors.As(err, new(*remote.TokenError))
}
