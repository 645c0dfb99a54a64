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

	"rollcall/cmd/settings"
	"rollcall/presence"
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
	recent   recentLog
}

// newLog writes to w as "json" or as text, from level info on until set is called.
func newLog(form string, w io.Writer) *nodeLog {
	l := &nodeLog{json: form == "json"}
	options := &slog.HandlerOptions{Level: &l.level, ReplaceAttr: idsAsText}
	var h slog.Handler = slog.NewJSONHandler(w, options)
	if !l.json {
		f, ok := w.(*os.File)
		h = tint.NewTextHandler(w, &tint.Options{Level: &l.level, NoColor: !ok || !terminal(f)})
	}
	l.Logger = slog.New(keeping{h, slog.NewJSONHandler(&l.recent, options)})
	return l
}

// idsAsText keeps JSON from writing a tenant as 16 numbers.
func idsAsText(_ []string, a slog.Attr) slog.Attr {
	switch id := a.Value.Any().(type) {
	case presence.UserID, presence.TenantID:
		return slog.String(a.Key, fmt.Sprint(id))
	}
	return a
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

// LogUnparsed logs why a node's settings cannot be parsed, if they ask for JSON, and reports whether it did.
func LogUnparsed(args []string, err error) bool {
	serves := len(args) == 0 || args[0] == "serve" || strings.HasPrefix(args[0], "-")
	return serves && errors.Is(logFailure(strings.ToLower(settings.Peek("log", args, os.Getenv)), os.Stderr, err), ErrLogged)
}

// logStart says which program serves where.
func (m *Main) logStart() {
	args := []any{"version", Build().Version, "url", m.URL, "admin", m.Admin, "development", m.dev}
	if member, ok := m.node.Membership(); ok {
		args = append(args, "cluster", member.Cluster, "id", member.ID, "gossip", member.Gossip, "peers", member.Peer)
	}
	m.log.Info("the node has started", args...)
}
