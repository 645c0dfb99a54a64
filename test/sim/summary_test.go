package sim

import (
	"fmt"
	"strings"
	"time"
)

// verdict is what a seed's process hands back.
type verdict struct {
	Score  score
	Report string
}

// verdict lists all findings, and the timeline of the first of each kind.
func (w *world) verdict() verdict {
	j := judge(&w.history)
	var list, timelines strings.Builder
	told := map[string]bool{}
	for _, f := range j.findings {
		subject := fmt.Sprintf("the %v of w%d", f.view, f.watcher)
		if f.person != everybody {
			subject = fmt.Sprintf("p%d in %s", f.person, subject)
		}
		line := fmt.Sprintf("%s at %.1f: %s %s\n", f.kind, f.time.Seconds(), subject, f.detail)
		if list.WriteString(line); !told[f.kind] {
			told[f.kind] = true
			fmt.Fprintf(&timelines, "\nTimeline of %s%s", line, w.timeline.of(f))
		}
	}
	return verdict{j.score, list.String() + timelines.String()}
}

type score struct {
	Seeds, Failed    int
	StayWrong, Wrong int // views that were wrong until the end, and for a while
	FalseOfflines    int
	ShownAgain       int
	Departures, Late int
	NewGraces        int // departures that were due only a grace after an outage
	Worst            time.Duration
}

func (s score) plus(t score) score {
	return score{
		s.Seeds + t.Seeds, s.Failed + t.Failed, s.StayWrong + t.StayWrong, s.Wrong + t.Wrong, s.FalseOfflines + t.FalseOfflines,
		s.ShownAgain + t.ShownAgain, s.Departures + t.Departures, s.Late + t.Late, s.NewGraces + t.NewGraces, max(s.Worst, t.Worst),
	}
}

// oftenLate reports whether more than 1 % of the departures were late, given enough of them to tell.
func (s score) oftenLate() bool { return s.Departures >= 1000 && s.Late*100 > s.Departures }

// summary has the score of each kind of fault.
type summary map[string]score

func (s summary) total() (all score) {
	for _, one := range s {
		all = all.plus(one)
	}
	return all
}

func (s summary) String() string {
	const format = "%-10v %5v %7v %11v %14v %14v %12v %11v %10v %9v %8v\n"
	row := func(name string, r score) string {
		return fmt.Sprintf(format, name, r.Seeds, r.Failed, r.StayWrong, r.Wrong, r.FalseOfflines, r.ShownAgain, r.Departures, r.NewGraces, r.Late,
			fmt.Sprintf("%.1f s", r.Worst.Seconds()))
	}
	text := fmt.Sprintf(format, "fault", "seeds", "failed", "stay wrong", "wrong a while", "false Offline", "shown again", "departures", "new grace", "over 5 s", "worst")
	for _, f := range faults {
		if r, ok := s[f.name]; ok {
			text += row(f.name, r)
		}
	}
	return text + row("all", s.total())
}
