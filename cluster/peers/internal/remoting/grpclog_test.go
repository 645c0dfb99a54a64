package remoting

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/ratelog"
)

func TestAttemptsToConnectShareOneWarning(t *testing.T) {
	var out strings.Builder
	l := grpcLog{ratelog.New(slog.New(slog.NewTextHandler(&out, nil)), time.Now)}
	for i := range 20 {
		l.Warningf("[core] [Channel #%d SubChannel #%d] grpc: failed to connect", i, i+1)
	}
	if n := strings.Count(out.String(), "\n"); n != 1 {
		t.Errorf("%d lines:\n%s", n, &out)
	}
}
