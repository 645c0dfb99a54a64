package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"rollcall/actors"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/shard"
)

// Store is the part of a node's store that operators read.
type Store interface {
	Backup(context.Context, io.Writer, persistence.BackupHead, func(persistence.BackupCount)) (persistence.BackupCount, error)
	Check(context.Context, persistence.CheckConfig) (persistence.CheckReport, error)
	Root(shard uint16) (root uint64, known bool)
}

// storeRoutes is what an operator has this node read of its store, all of it: one at
// a time, so that clients keep the disk and the CPU.
type storeRoutes struct {
	store       Store
	actors      *actors.System
	log         *slog.Logger
	id, cluster string
	busy        atomic.Bool
}

// streamWrite bounds how long the reader of a stream may take nothing.
const streamWrite = 30 * time.Second

var errReading = messages.ErrOverloaded.With("a backup or a check of this node is under way: wait for its end").After(10 * time.Second)

// begin is false, and the answer is given, while another one is under way.
func (s *storeRoutes) begin(w http.ResponseWriter) bool {
	if !s.busy.CompareAndSwap(false, true) {
		front.WriteError(w, errReading)
		return false
	}
	return true
}

func (s *storeRoutes) end() { s.busy.Store(false) }

// backup serves GET /admin/v1/backup?part=1&of=3: this node's part of a backup,
// as persistence.Store.Backup writes it. When it fails on the way the connection
// is cut.
func (s *storeRoutes) backup(w http.ResponseWriter, r *http.Request) {
	head, err := s.head(r)
	if err != nil {
		front.WriteError(w, err)
		return
	}
	if !s.begin(w) {
		return
	}
	defer s.end()
	began := time.Now()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	count, err := s.store.Backup(r.Context(), newStream(w), head, nil)
	if err != nil {
		s.log.Warn("a backup was not finished", "error", err, "users", count.Users)
		panic(http.ErrAbortHandler) // what was sent is not whole, and must not look so
	}
	s.log.Info("backup", "users", count.Users, "policies", count.Policies, "bytes", count.Bytes,
		"seconds", time.Since(began).Seconds(), "to", r.RemoteAddr)
}

// head reads which part of a backup is wanted; by default it is the only one.
func (s *storeRoutes) head(r *http.Request) (persistence.BackupHead, error) {
	h := persistence.BackupHead{Part: 1, Of: 1, Cluster: s.cluster}
	q := r.URL.Query()
	for name, n := range map[string]*int{"part": &h.Part, "of": &h.Of} {
		if text := q.Get(name); text != "" {
			var err error
			if *n, err = strconv.Atoi(text); err != nil {
				return h, messages.ErrBadRequest.With(name + " must be a number")
			}
		}
	}
	if h.Part < 1 || h.Of < h.Part || h.Of > persistence.MaxBackupParts {
		return h, messages.ErrBadRequest.With("part must be from 1 to of, and of at most " + strconv.Itoa(persistence.MaxBackupParts))
	}
	return h, nil
}

// stream is an answer of any length to a reader that must keep taking it.
type stream struct {
	w  http.ResponseWriter
	rc *http.ResponseController
}

func newStream(w http.ResponseWriter) *stream {
	s := &stream{w, http.NewResponseController(w)}
	_ = s.rc.SetReadDeadline(time.Time{}) // the request is read; the server's would end the answer
	return s
}

func (s *stream) Write(b []byte) (int, error) {
	if err := s.rc.SetWriteDeadline(time.Now().Add(streamWrite)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return s.w.Write(b)
}

// CheckLine is a line of the answer of GET /admin/v1/check: one a second while
// the node reads its store, and the last one, which has Report or Error.
type CheckLine struct {
	Users  int                      `json:"users"` // read so far
	Report *persistence.CheckReport `json:"report,omitempty"`
	Error  string                   `json:"error,omitempty"`
}

// DigestReport is the answer of GET /admin/v1/digests: what a node's shards are
// like, to be held against what other nodes say.
type DigestReport struct {
	Cluster   string        `json:"cluster,omitempty"`
	Self      string        `json:"self"`
	TableHash string        `json:"tableHash"`
	Settled   bool          `json:"settled"` // no shard is being handed over or taken
	Endpoints int           `json:"endpoints"`
	Shards    []ShardDigest `json:"shards"` // those that the node is to hold, or has something of
}

// ShardDigest is the digest of a shard. Those of two holders are equal when they
// have the same.
type ShardDigest struct {
	Shard  int    `json:"shard"`
	Holder bool   `json:"holder"`         // the node is to hold it
	Of     int    `json:"of"`             // nodes that are to hold it
	Root   string `json:"root,omitempty"` // empty: not known yet
}

// checkProgressEvery is how often a waiting caller gets the check's progress.
const checkProgressEvery = time.Second

// check serves GET /admin/v1/check: it reads the whole store.
func (s *storeRoutes) check(w http.ResponseWriter, r *http.Request) {
	if !s.begin(w) {
		return
	}
	defer s.end()
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	out := newStream(w)
	reported := time.Now()
	var gone error
	tell := func(l CheckLine) {
		line, _ := json.Marshal(l) // numbers and strings
		if _, err := out.Write(append(line, '\n')); err != nil {
			gone = err
			return
		}
		gone = out.rc.Flush()
	}
	owned := s.actors.Owned()
	report, err := s.store.Check(r.Context(), persistence.CheckConfig{
		Mine:  owned.Has,
		Awake: s.actors.Awake,
		Progress: func(users int) {
			if time.Since(reported) >= checkProgressEvery && gone == nil {
				reported = time.Now()
				tell(CheckLine{Users: users})
			}
		},
	})
	last := CheckLine{Users: report.Users, Report: &report}
	if err != nil {
		last = CheckLine{Users: report.Users, Error: err.Error()}
	}
	tell(last)
}

// digests serves GET /admin/v1/digests. It takes no time.
func (s *storeRoutes) digests(w http.ResponseWriter, _ *http.Request) {
	c := s.actors.Cluster().Status()
	report := DigestReport{
		Cluster: s.cluster, Self: s.id, TableHash: fmt.Sprintf("%016x", c.Table.Hash()), Settled: c.Settled,
		Endpoints: s.actors.Interest().Endpoints, Shards: []ShardDigest{},
	}
	for shard := range uint16(shard.Count) {
		d := ShardDigest{Shard: int(shard)}
		for _, m := range c.Table.ReplicaSet(shard) {
			d.Of++
			d.Holder = d.Holder || m.ID == s.id
		}
		root, known := s.store.Root(shard)
		if known {
			d.Root = fmt.Sprintf("%016x", root)
		}
		if d.Holder || root != 0 || !known {
			report.Shards = append(report.Shards, d)
		}
	}
	front.WriteJSON(w, http.StatusOK, report)
}
