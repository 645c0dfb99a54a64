package serve

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"

	"github.com/lmittmann/tint"
)

// LogFlags say what is logged. They may change while the node runs.
type LogFlags struct {
	LogLevel    string `default:"info" help:"Lowest level that is logged: debug, info, warn or error."`
	LogRequests bool   `help:"Log a line for each HTTP request."`
}

func (f LogFlags) level() (slog.Level, error) {
	switch strings.ToLower(strings.TrimSpace(f.LogLevel)) {
	case "debug":
		return slog.LevelDebug, nil
	case "info", "":
		return slog.LevelInfo, nil
	case "warn", "warning":
		return slog.LevelWarn, nil
	case "error":
		return slog.LevelError, nil
	}
	return 0, fmt.Errorf("--log-level %q: use debug, info, warn or error", f.LogLevel)
}

// nodeLog is a node's log with the settings that can change.
type nodeLog struct {
	*slog.Logger
	json     bool
	level    slog.LevelVar
	requests atomic.Bool
}

// newLog writes to w as "json" or as text, from level info on until set is called.
func newLog(form string, w io.Writer) *nodeLog {
	l := &nodeLog{json: form == "json"}
	if l.json {
		l.Logger = slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: &l.level}))
		return l
	}
	f, ok := w.(*os.File)
	l.Logger = slog.New(tint.NewTextHandler(w, &tint.Options{Level: &l.level, NoColor: !ok || !terminal(f)}))
	return l
}

// set applies the flags, or none of them. It is safe while others log.
func (l *nodeLog) set(f LogFlags) error {
	level, err := f.level()
	if err != nil {
		return err
	}
	l.level.Set(level)
	l.requests.Store(f.LogRequests)
	return nil
}

func terminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}

// ErrLogged marks an error of Run that is in the log already: printing it would put a plain line among JSON.
var ErrLogged = errors.New("see the log")

// logFailure makes the error that ends a node the last line of a JSON log.
func logFailure(form string, w io.Writer, err error) error {
	l := newLog(form, w)
	if err == nil || !l.json {
		return err
	}
	l.Error("the node ends", "error", err)
	return fmt.Errorf("%w (%w)", err, ErrLogged)
}

// logStart says which program serves where.
func (m *Main) logStart() {
	args := []any{"version", Build().Version, "url", m.URL, "admin", m.Admin, "development", m.dev}
	if member, ok := m.node.Membership(); ok {
		args = append(args, "cluster", member.Cluster, "id", member.ID, "gossip", member.Gossip, "peers", member.Peer)
	}
	m.log.Info("the node has started", args...)
}
