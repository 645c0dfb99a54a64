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

// DrainStatus is how far a drain is.
type DrainStatus struct {
	ShardsLeft    int    `json:"shardsLeft"`
	Users         int    `json:"usersHandedOver"`
	EndpointsLeft int    `json:"endpointsLeft"`
	Moved         int    `json:"endpointsMoved"`
	ElapsedMS     int64  `json:"elapsedMs"`
	Done          bool   `json:"done"`            // nothing is left that others could take
	Note          string `json:"note,omitempty"`  // why shards stay where nobody takes them
	Error         string `json:"error,omitempty"` // why it ended before it was done
}

// drainWrite bounds how long the reader of a drain's progress may take nothing.
const drainWrite = 5 * time.Second

// drain serves POST /admin/v1/drain. With ?wait the answer is a line of JSON a
// second, a DrainStatus each, until the drain is over; without it is the first
// of them. The drain goes on when the caller is gone.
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
	_ = rc.SetReadDeadline(time.Time{}) // the body is read; the server's would end the wait
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_, _ = a.config.Drain.Wait(r.Context(), func(d DrainStatus) { // its end is in the last line
		line, _ := json.Marshal(d) // strings and numbers
		_ = rc.SetWriteDeadline(time.Now().Add(drainWrite))
		if _, err := w.Write(append(line, '\n')); err == nil {
			_ = rc.Flush() // a reader that is gone misses nothing
		}
	})
}
