package population

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Shift is the working time of a share of the teams, and what they do in it.
type Shift struct {
	Share      float64       // 0: an equal part of what the other shifts leave
	Start, End time.Duration // local times of the day; an End before Start is on the next day
	Zone       time.Duration // by which local time is ahead of Activity.Start
	Days       [7]bool       // on which it begins, from Monday
	Spread     time.Duration // people come up to so much earlier, and leave up to so much later
	Holiday    float64       // share of its people who stay away
	Break      time.Duration // around its middle

	Meetings      float64 // chance that a team begins a full hour with one
	MeetingLength time.Duration
	Calls         float64       // of a person in a free hour
	CallLength    time.Duration // on average
	Idle          float64       // times that a person leaves the device alone in a free hour
}

const (
	fullDay = 24 * time.Hour
	// firstDay is the earliest whose shifts may reach into the load: a night shift far to the west.
	firstDay   = -2
	idleLength = 5 * time.Minute // on average
	shareSlack = 0.011           // three times 0.33 are everybody
)

func (s *Shift) length() time.Duration { return (s.End - s.Start + fullDay) % fullDay }

// on is when the shift of a day begins and ends, since the midnight before the load.
func (s *Shift) on(day, weekday int) (from, to time.Duration, works bool) {
	from = time.Duration(day)*fullDay + s.Start - s.Zone
	return from, from + s.length(), s.Days[(weekday+day+7)%7]
}

// shares is the sum of the shares that are given, and how many shifts have none.
func shares(shifts []Shift) (sum, open float64) {
	for i := range shifts {
		if sum += shifts[i].Share; shifts[i].Share == 0 {
			open++
		}
	}
	return sum, open
}

func checkShifts(shifts []Shift) (field string, err error) {
	for i, s := range shifts {
		switch field := fmt.Sprintf("shifts[%d].", i); {
		case s.length() == 0 || s.length()+2*s.Spread >= fullDay:
			return field + "end", errors.New("a shift, with its spread at both ends, is longer than nothing and shorter than a day")
		case s.busyShare() >= 1:
			return field + "calls", fmt.Errorf("calls and idle moments take %.0f minutes of an hour", 60*s.busyShare())
		case s.Break > s.length()/2:
			return field + "break", fmt.Errorf("%s are more than half of the shift's %s", s.Break, s.length())
		}
	}
	switch sum, open := shares(shifts); {
	case open > 0 && sum >= 1:
		return "shifts", fmt.Errorf("the shares add up to %.3g, which leaves nobody for the shifts without one", sum)
	case open == 0 && len(shifts) > 0 && math.Abs(sum-1) > shareSlack:
		return "shifts", fmt.Errorf("the shares add up to %.3g, want 1; a shift without a share takes the rest", sum)
	}
	return "", nil
}

// End is when a load of KindDay ends, since the midnight before it.
func (a Activity) End(length time.Duration) time.Duration {
	return a.Start + time.Duration(float64(length)*a.Speed)
}

// lastDay is the latest whose shifts may reach into the load.
func (a Activity) lastDay(length time.Duration) int { return int(a.End(length)/fullDay) + 1 }

// Staffed is whether anybody can be at work during a load of KindDay.
func (a Activity) Staffed(length time.Duration) bool {
	during := func(from, to time.Duration) bool { return from < a.End(length) && to > a.Start }
	if len(a.Shifts) == 0 {
		return during(arrival-3*arrivalSigma, leaving+3*leavingSigma+lingering)
	}
	for day := firstDay; day <= a.lastDay(length); day++ {
		for _, s := range a.Shifts {
			if from, to, works := s.on(day, a.Weekday); works && s.Holiday < 1 && during(from-s.Spread, to+s.Spread) {
				return true
			}
		}
	}
	return false
}

// atStart is what somebody shows when the load begins, and whether they are there.
func (p *People) atStart(a Activity, user int32) (state State, present bool) {
	for day := firstDay; day <= a.lastDay(0) && !present; day++ {
		state, present = p.scheduleOf(a, user, day).at(a.Start)
	}
	return state, present
}

// teamOf is a number that the people of a team have in common.
func (p *People) teamOf(user int32) int {
	size := max(p.Config.Team, 1)
	first, _ := slices.BinarySearch(p.Tenant, p.Tenant[user])
	return first/size + int(p.Tenant[user]) + (int(user)-first)/size
}

// shiftOf deals teams out by the golden ratio: the shares come out right for few teams
// too, and the teams of a department get different shifts.
func shiftOf(shifts []Shift, team int) *Shift {
	_, lot := math.Modf(float64(team) * math.Phi)
	sum, open := shares(shifts)
	for i := range shifts {
		if lot -= cmp.Or(shifts[i].Share, (1-sum)/max(open, 1)); lot < 0 {
			return &shifts[i]
		}
	}
	return &shifts[len(shifts)-1]
}

// The draws of a schedule, each from a generator of its own.
const (
	drawHoliday = iota
	drawTeam
	drawPerson
)

func (p *People) draw(what, day, who int) *rand.Rand {
	return source(p.Seed, streamShift<<56|uint64(what)<<48|uint64(day-firstDay)<<32|uint64(who))
}

// scheduleOf is a user's work that begins on a day; 0 is that of the load's beginning.
func (p *People) scheduleOf(a Activity, user int32, day int) schedule {
	if len(a.Shifts) == 0 {
		if day != 0 {
			return nil
		}
		return p.day(user)
	}
	team := p.teamOf(user)
	s := shiftOf(a.Shifts, team)
	from, to, works := s.on(day, a.Weekday)
	if !works || p.draw(drawHoliday, 0, int(user)).Float64() < s.Holiday {
		return nil
	}
	r := p.draw(drawPerson, day, int(user))
	all := schedule{{from - upTo(r, s.Spread), Login, Available}}
	free := from
	for _, next := range s.appointments(p.draw(drawTeam, day, team), r, from, to) {
		if next.to > free { // one that overlaps the one before begins late
			next.from = max(next.from, free)
			all = s.fill(all, r, free, next.from).with(next)
			free = next.to
		}
	}
	return append(s.fill(all, r, free, to), change{to + upTo(r, s.Spread), Logout, Away})
}

func upTo(r *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(r.Float64() * float64(most))
}

// spell is a time in which somebody is not available.
type spell struct {
	from, to time.Duration
	state    State
}

// with appends a spell. One that follows another at once has no Available before it.
func (s schedule) with(x spell) schedule {
	if last := s[len(s)-1]; last.action == Publish && last.at == x.from {
		s = s[:len(s)-1]
	}
	return append(s, change{x.from, Publish, x.state}, change{x.to, Publish, Available})
}

// unpunctual is how late people join a meeting, at most.
const unpunctual = 90 * time.Second

// appointments are the team's meetings and the person's break, by their beginning.
func (s *Shift) appointments(team, person *rand.Rand, from, to time.Duration) (all []spell) {
	for hour := from + (time.Hour-s.Start%time.Hour)%time.Hour; hour+unpunctual < to; hour += time.Hour {
		if team.Float64() < s.Meetings {
			begins := hour + upTo(person, unpunctual)
			all = append(all, spell{begins, min(begins+s.MeetingLength, to), InAMeeting})
		}
	}
	if s.Break > 0 {
		begins := (from+to-s.Break)/2 - s.length()/8 + upTo(person, s.length()/4)
		all = append(all, spell{begins, begins + s.Break, Away})
	}
	slices.SortStableFunc(all, func(a, b spell) int { return cmp.Compare(a.from, b.from) })
	return all
}

// busyShare is how much of a free hour calls and idling take.
func (s *Shift) busyShare() float64 { return s.Calls*s.CallLength.Hours() + s.Idle*idleLength.Hours() }

// fill appends calls and idle moments at random times of a free stretch.
func (s *Shift) fill(all schedule, r *rand.Rand, from, to time.Duration) schedule {
	for hourly := s.Calls + s.Idle; hourly > 0; {
		hours := r.ExpFloat64() * (1 - s.busyShare()) / hourly
		if hours >= (to - from).Hours() {
			break
		}
		state, mean := InACall, s.CallLength
		if r.Float64()*hourly >= s.Calls {
			state, mean = Idle, idleLength
		}
		begins := from + time.Duration(hours*float64(time.Hour))
		from = min(begins+mean/2+upTo(r, mean), to)
		all = all.with(spell{begins, from, state})
	}
	return all
}
