package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/messages"
)

// Drain controls the drain of a node.
type Drain interface {
	Begin()
	Status() DrainStatus
	Wait(ctx context.Context, progress func(DrainStatus)) (DrainStatus, error)
}

// DrainStatus is the progress of a drain.
type DrainStatus struct {
	ShardsLeft    int    `json:"shardsLeft"`
	Users         int    `json:"usersHandedOver"`
	EndpointsLeft int    `json:"endpointsLeft"`
	Moved         int    `json:"endpointsMoved"`
	ElapsedMS     int64  `json:"elapsedMs"`
	Done          bool   `json:"done"`            // everything that other nodes can take has moved
	Note          string `json:"note,omitempty"`  // explains why shards remain if no other node can take them
	Error         string `json:"error,omitempty"` // the reason why the drain ended early
}

// drainWrite is the timeout for writing one line of a drain's progress.
const drainWrite = 5 * time.Second

// drain serves POST /admin/v1/drain. With ?wait it streams one DrainStatus per second, as lines of JSON, until the
// drain is over. Without it, it returns the current status. The drain continues if the caller disconnects.
func (a *API) drain(w http.ResponseWriter, r *http.Request) {
	wait, err := parse.Bool(cmp.Or(r.URL.Query().Get("wait"), "true"))
	if err != nil {
		front.WriteError(w, messages.ErrBadRequest.With("wait: "+err.Error()))
		return
	}
	a.config.Drain.Begin()
	if !wait || !r.URL.Query().Has("wait") {
		front.WriteJSON(w, http.StatusAccepted, a.config.Drain.Status())
		return
	}
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // the server's read timeout would cancel the request during the wait
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_, _ = a.config.Drain.Wait(r.Context(), func(d DrainStatus) { // the last line carries the result
		line, _ := json.Marshal(d) // cannot fail
		_ = rc.SetWriteDeadline(time.Now().Add(drainWrite))
		if _, err := w.Write(append(line, '\n')); err == nil {
			_ = rc.Flush() // an error means that the caller has disconnected
		}
	})
}
