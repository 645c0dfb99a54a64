package serve

import (
	"io"
	"strings"
	"testing"

	"rollcall/presence"
)

func TestRecentLogIsTheEndOfTheLog(t *testing.T) {
	l := newLog("text", io.Discard)
	if err := l.set(LogFlags{LogLevel: "debug"}); err != nil {
		t.Fatal(err)
	}
	for range 40 {
		l.Warn(strings.Repeat("x", recentBytes/20))
	}
	user := presence.UserID{Tenant: presence.TenantID{1}, MRI: "8:a"}
	l.With("node", "n1").Info("last", "user", user)
	l.Debug("detail")
	l.Info("request")
	lines := l.recent.all()
	if last := string(lines[len(lines)-1]); len(lines) != 20 || !strings.Contains(last, `"last","node":"n1","user":"`+user.String()) {
		t.Errorf("%d lines, the last is %.200s", len(lines), last)
	}
}
