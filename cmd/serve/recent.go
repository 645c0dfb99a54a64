package serve

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
)

// recentBytes bounds the log that a node keeps for bug reports.
const recentBytes = 256 << 10

// recentLog is the end of the log, as lines of JSON.
type recentLog struct {
	mu    sync.Mutex
	lines []json.RawMessage
	size  int
}

// Write takes one line, as slog's handlers write them.
func (l *recentLog) Write(line []byte) (int, error) {
	if len(line) > recentBytes/4 { // it would push out too many others
		return len(line), nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, slices.Clone(line))
	for l.size += len(line); l.size > recentBytes; l.lines = l.lines[1:] {
		l.size -= len(l.lines[0])
		l.lines[0] = nil
	}
	return len(line), nil
}

func (l *recentLog) all() []json.RawMessage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}

// keeping is a handler that copies lines to a recentLog. Debug lines and those of --log-requests are
// left out: they would fill it within seconds.
type keeping struct {
	slog.Handler
	recent slog.Handler
}

func (h keeping) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelInfo || r.Level == slog.LevelInfo && r.Message != "request" {
		_ = h.recent.Handle(ctx, r) // into memory
	}
	return h.Handler.Handle(ctx, r)
}

func (h keeping) WithAttrs(attrs []slog.Attr) slog.Handler {
	return keeping{h.Handler.WithAttrs(attrs), h.recent.WithAttrs(attrs)}
}

func (h keeping) WithGroup(name string) slog.Handler {
	return keeping{h.Handler.WithGroup(name), h.recent.WithGroup(name)}
}
