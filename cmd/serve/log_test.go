package serve

import (
	"strings"
	"testing"
	"time"
)

func TestLogLevelChanges(t *testing.T) {
	for _, form := range []string{"text", "json"} {
		var out strings.Builder
		l := newLog(form, &out)
		for level, lines := range map[string]int{"debug": 3, "": 2, " WARNING ": 1, "Error": 0} {
			out.Reset()
			if l.set(LogFlags{LogLevel: level}) != nil || l.set(LogFlags{LogLevel: "loud"}) == nil {
				t.Errorf("%q is refused, or loud is not", level)
			}
			for _, write := range []func(string, ...any){l.Debug, l.Info, l.Warn} {
				write("line", "ahead", time.Hour)
			}
			if strings.Count(out.String(), "ahead") != lines {
				t.Errorf("%s at %q: %s", form, level, &out)
			}
		}
	}
}
