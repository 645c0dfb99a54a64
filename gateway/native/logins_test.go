package native_test

import (
	"net/http"
	"runtime"
	"sync"
	"testing"

	"github.com/coder/websocket"
)

// crossBacklog stops the node's actors. Newcomers beyond the first batch wait, are refused with a
// time to come back, and are admitted when the actors run again.
func crossBacklog(t *testing.T, n *clocked) {
	stopped := make(chan struct{})
	resume := sync.OnceFunc(func() { close(stopped) })
	defer resume()
	for range 4 * runtime.GOMAXPROCS(0) { // enough for every run queue
		n.Front.Actors.Cluster().Go(func() { <-stopped })
	}
	refusals := make(chan *http.Response, 40)
	var crowd sync.WaitGroup
	for range cap(refusals) {
		crowd.Go(func() {
			ws, res, err := websocket.Dial(t.Context(), n.URL+"/v1/stream", nil) //nolint:bodyclose // Dial closes it
			if err != nil {
				refusals <- res
				return
			}
			_ = ws.CloseNow() // it has said nothing
		})
	}
	crowd.Wait()
	if len(refusals) == 0 {
		t.Fatal("all newcomers were admitted while the actors stood still")
	}
	if res := <-refusals; res == nil || res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") == "" {
		t.Errorf("a newcomer was refused with %+v", res)
	}
	resume()
	connect(t, n.Node, "alice", "desk")
}
