package sim

import (
	"slices"
	"testing"
	"time"

	"rollcall/presence"
)

// story is a history written by hand, in seconds. Person 0 is Busy at node 0, and watcher 0 is at node 1.
type story struct{ history }

func newStory() *story {
	s := &story{history{grace: seconds(15), moments: make([]moment, seconds(100)/tick), writes: map[element][]*write{}}}
	for i := range s.audits {
		s.audits[i] = []audit{{time: seconds(90)}}
	}
	return s.shows(1, presence.Busy).during(0, 100, func(m *moment) {
		for i := range 3 {
			m.nodes[i] = nodeState{runs: true, stores: true, gateway: true}
		}
		m.devices[0], m.watchers[0] = connection{up: true}, connection{node: 1, up: true}
		m.said[0].availability = presence.Busy
	})
}

func (s *story) during(from, to int, change func(*moment)) *story {
	for t := seconds(from); t < seconds(to); t += tick {
		change(s.at(t))
	}
	return s
}

func (s *story) shows(at int, a presence.Availability) *story {
	s.sightings[0][0][inWatch] = append(s.sightings[0][0][inWatch], sighting{time: seconds(at), shown: a, node: 1})
	return s
}

func (s *story) offline(at int) *story { return s.shows(at, presence.Offline) }

func (s *story) vanishes(at int) *story {
	s.sightings[0][0][inRoom] = sightings{{shown: presence.Busy, node: 1}, {time: seconds(at), shown: presence.Offline, node: 1}}
	return s
}

// newWatch makes the last sighting the first of a connection.
func (s *story) newWatch() *story {
	seen := s.sightings[0][0][inWatch]
	seen[len(seen)-1].connected = seen[len(seen)-1].time
	return s
}

func (s *story) event(at int) *story {
	s.events = append(s.events, seconds(at))
	return s
}

// wrote adds a write that node 0 has acknowledged.
func (s *story) wrote(at int, e element, value string) *story {
	s.writes[e] = append(s.writes[e], &write{value: value, sent: seconds(at), acked: seconds(at)})
	return s
}

// tried adds a write without an answer.
func (s *story) tried(at int, e element, value string) *story {
	s.writes[e] = append(s.writes[e], &write{value: value, sent: seconds(at), acked: never})
	return s
}

// read adds a reading with facts of person 0.
func (s *story) read(at int, f facts) *story {
	r := reading{began: seconds(at), ended: seconds(at), node: 1}
	for i := range r.people {
		r.people[i].availability = presence.Offline
	}
	r.people[0] = f
	s.readings = append(s.readings, r)
	return s
}

func (s *story) leaves(at int, how manner) *story {
	s.departures = append(s.departures, &departure{how: how, at: seconds(at), until: never, heard: how != fallsSilent})
	return s.during(at, 100, func(m *moment) { m.devices[0] = connection{silent: how == fallsSilent} })
}

// returns connects another device after the last departure.
func (s *story) returns(at int) *story {
	s.departures[len(s.departures)-1].until = seconds(at)
	return s.during(at, 100, func(m *moment) { m.devices[0] = connection{up: true} })
}

func (s *story) outage(from, to int) *story {
	s.outages = append(s.outages, outage{seconds(from), seconds(from)})
	return s.event(from).event(to).during(from, to, func(m *moment) { *m = moment{} })
}

func (s *story) restore(saved, from, to int) *story {
	s.outage(from, to).outages[0].saved = seconds(saved)
	return s
}

func (s *story) audited(complaint string) *story {
	s.audits[0] = append(s.audits[0], audit{seconds(95), map[item]string{{inRoom, 0}: complaint}})
	return s
}

func (s *story) probed(at int) *story {
	s.probes = append(s.probes, probe{seconds(at), seconds(at), [numProbed]bool{false, true}})
	return s
}

// hangs makes the device's gateway hang at 10 s. The device notices that at the given time, and is at another node a second later.
func (s *story) hangs(noticed int) *story {
	s.during(10, 100, unplugged(0)).during(10, noticed+1, deviceAway).during(10, noticed, func(m *moment) { m.devices[0].unaware = true })
	return s.during(noticed+1, 100, func(m *moment) { m.devices[0].node = 2 })
}

// inBackground takes the device's connection away between from and to, for a stay that is over at the given time.
func (s *story) inBackground(from, to, over int) *story {
	s.stays = append(s.stays, &stay{name: "stay", began: seconds(from), earliest: seconds(over), latest: seconds(over)})
	return s.wrote(from, phoneOf(0), "stay").tried(to, phoneOf(0), unset).during(from, to, deviceAway)
}

func (s *story) skewed(by int) *story {
	s.skew = seconds(by)
	return s
}

func (s *story) slowDrop() *story {
	s.slowDrops = true
	return s
}

// glanced adds a glance that has found the person wrong.
func (s *story) glanced(at int) *story {
	s.glances = append(s.glances, glance{audit: audit{seconds(at), map[item]string{{inGroup, 0}: "old"}}})
	return s
}

// returnsToADyingNode has a device that is away from 10 s on, but for some time from 20 s, after which its node dies.
func returnsToADyingNode(connected time.Duration) *story {
	s := newStory().during(10, 100, deviceAway)
	for t := seconds(20); t < s.end(); t += tick {
		s.at(t).devices[0].up = t < seconds(20)+connected
		s.at(t).nodes[0].runs = t < seconds(20)+connected
	}
	return s
}

// takenBackAt has a watcher that comes to a node at 30 s, where a view shows it a departed device at 35 s.
func takenBackAt(node int, v view) *story {
	s := newStory().leaves(10, closes).offline(25).during(24, 38, cutOff(2)).during(30, 38, func(m *moment) { m.watchers[0].node = node })
	seen := slices.Clone(s.sightings[0][0][inWatch])
	back := sighting{time: seconds(35), shown: presence.Busy, node: node, connected: seconds(30)}
	s.sightings[0][0][v] = append(seen, back, sighting{time: seconds(36), shown: presence.Offline, node: node})
	return s
}

// firstShownLate has a device that is connected from 30 s to 40 s, and a watcher that is away from 35 s. That shows the device
// only when it is back.
func firstShownLate(watcher func(*moment)) *story {
	s := newStory().during(0, 30, deviceAway).leaves(40, closes).event(50).during(0, 100, watcher).during(35, 60, watcherAway)
	s.sightings[0][0][inWatch] = nil
	return s.offline(1).shows(60, presence.Busy).offline(65)
}

func quietDevice(m *moment)    { m.devices[0].quiet, m.devices[0].wasQuiet = true, true }
func wasQuietDevice(m *moment) { m.devices[0].wasQuiet = true }
func quietWatcher(m *moment)   { m.watchers[0].quiet = true }

// splitOff puts node 2 and a fourth on a side of their own.
func splitOff(m *moment) {
	m.nodes[2].side = 1
	m.nodes[3] = m.nodes[2]
}

func cutOff(node int) func(*moment)    { return func(m *moment) { m.nodes[node].side = 1 } }
func unplugged(node int) func(*moment) { return func(m *moment) { m.nodes[node].unplugged = true } }
func deviceAway(m *moment)             { m.devices[0].up = false }
func deviceKnocks(m *moment)           { m.devices[0] = connection{knocks: true} }
func watcherAway(m *moment)            { m.watchers[0].up = false }
func inTheRoom(m *moment)              { m.said[0].roomData = "7" }

// cases has stories by name, each with the one kind of finding that it should cause, or none.
type cases map[string]struct {
	story *story
	want  kind
}

const none kind = ""

func (all cases) judge(t *testing.T) {
	t.Helper()
	for name, c := range all {
		j := judge(&c.story.history)
		if got := j.kinds(); !slices.Equal(got, []kind{c.want}) && (c.want != none || len(got) > 0) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// reloadAcross is a story whose device moves from one side of a partition to the other, and loses its connection at the merge.
func reloadAcross(skew int) *story {
	s := newStory().during(10, 40, cutOff(2)).during(0, 20, func(m *moment) { m.devices[0].node = 2 })
	s.skew = seconds(skew)
	return s.during(20, 21, deviceAway).during(41, 100, deviceKnocks)
}

func TestJudgeOfOfflines(t *testing.T) {
	cases{
		"while connected":                     {newStory().offline(30), falseOffline},
		"by way of unknown":                   {newStory().tried(28, optIn, set).shows(29, presence.PresenceUnknown).offline(30), falseOffline},
		"unknown":                             {newStory().shows(29, presence.PresenceUnknown), falseUnknown},
		"in a short gap":                      {newStory().during(20, 32, deviceAway).offline(30), falseOffline},
		"in a long gap":                       {newStory().during(15, 32, deviceAway).offline(30), none},
		"after a long gap":                    {newStory().during(5, 25, deviceAway).offline(30), falseOffline},
		"of a device that is kept out":        {newStory().during(10, 32, deviceKnocks).offline(30), keptOut},
		"after a reload across a partition":   {reloadAcross(0).offline(60), keptOut},
		"the same with clocks that differ":    {reloadAcross(4).offline(45), none},
		"across a partition":                  {newStory().during(10, 40, cutOff(0)).offline(30), none},
		"early in a partition":                {newStory().during(10, 40, cutOff(0)).offline(20), falseOffline},
		"beside a partition":                  {newStory().during(10, 40, cutOff(2)).offline(30), falseOffline},
		"at the merge":                        {newStory().during(10, 40, cutOff(2)).offline(41), falseOffline},
		"in a new watch at the merge":         {newStory().during(10, 40, splitOff).offline(41).newWatch(), none},
		"the same if one node was alone":      {newStory().during(10, 40, cutOff(2)).offline(41).newWatch(), falseOffline},
		"in a new watch after the merge":      {newStory().during(10, 40, splitOff).offline(51).newWatch(), falseOffline},
		"in a room":                           {newStory().during(0, 100, inTheRoom).during(25, 50, cutOff(0)).vanishes(30), falseOffline},
		"in a room that it enters elsewhere":  {newStory().during(28, 100, inTheRoom).during(25, 50, cutOff(0)).vanishes(30), none},
		"in a room after a stop of all nodes": {newStory().outage(20, 22).during(22, 32, deviceAway).vanishes(30), none},
		"as the sides meet":                   {newStory().during(10, 23, cutOff(0)).offline(24), none},
		"after a short partition":             {newStory().during(10, 22, cutOff(0)).offline(25), falseOffline},
		"after a partition":                   {newStory().during(10, 40, cutOff(0)).offline(45), falseOffline},
		"at a node that was alone":            {newStory().during(10, 29, unplugged(1)).during(10, 29, watcherAway).offline(30), falseOffline},
		"there, after a departure":            {newStory().leaves(11, signsOut).returns(15).during(10, 29, unplugged(1)).during(10, 29, watcherAway).offline(30), none},
		"to a blocked watcher":                {newStory().wrote(29, blockOf(0, 0), set).offline(30), none},
		"to another watcher":                  {newStory().wrote(29, blockOf(0, 1), set).offline(30), falseOffline},
		"after an instant at a dying node":    {returnsToADyingNode(lag / 2).offline(26), none},
		"after longer at a dying node":        {returnsToADyingNode(2 * lag).offline(26), falseOffline},
		"before the grace ends":               {newStory().leaves(10, closes).offline(20), falseOffline},
	}.judge(t)
}

func TestJudgeOfGhosts(t *testing.T) {
	cases{
		"a close":                            {newStory().leaves(10, closes).offline(25), none},
		"a late close":                       {newStory().leaves(10, closes).offline(29), ghost},
		"a second event":                     {newStory().leaves(10, closes).event(20).offline(44), none},
		"long after a second event":          {newStory().leaves(10, closes).event(20).offline(46), ghost},
		"an earlier event":                   {newStory().event(5).leaves(10, closes).offline(29), ghost},
		"silence":                            {newStory().leaves(10, fallsSilent).offline(40), none},
		"a late sign-out":                    {newStory().leaves(10, signsOut).offline(14), ghost},
		"a sign-out across a partition":      {newStory().during(5, 60, cutOff(0)).leaves(10, signsOut).offline(24), none},
		"a late one":                         {newStory().during(5, 60, cutOff(0)).leaves(10, signsOut).offline(28), ghost},
		"the same if one direction is cut":   {newStory().slowDrop().during(5, 60, cutOff(0)).leaves(10, signsOut).offline(28), none},
		"a watcher that cannot be told":      {newStory().leaves(10, closes).during(20, 60, watcherAway).offline(60), none},
		"a close in an outage":               {newStory().leaves(22, closes).outage(20, 40).offline(55), none},
		"a return at a node that is cut off": {takenBackAt(2, inRoom), none},
		"the same in a watch":                {takenBackAt(2, inWatch), shownAgain},
		"a return at a healthy node":         {takenBackAt(0, inRoom), shownAgain},
		"no Offline":                         {newStory().leaves(10, closes), ghost},
		"a return":                           {newStory().leaves(10, closes).offline(25).shows(40, presence.Busy).offline(41), shownAgain},
	}.judge(t)
}

func TestJudgesOfQuietClients(t *testing.T) {
	quiet := func() *story { return newStory().during(0, 100, quietDevice) }
	wasQuiet := func() *story { return newStory().during(0, 100, wasQuietDevice) }
	held := func() *story { return newStory().during(0, 100, quietWatcher) }
	sentAway := func() *story { return quiet().during(10, 100, deviceAway).leaves(15, fallsSilent) }
	unaware := func(m *moment) { m.watchers[0].up, m.watchers[0].unaware = false, true }
	cases{
		"offline before it can notice a hung node":  {quiet().hangs(40).offline(30), falseOffline},
		"offline although it had to notice":         {newStory().hangs(40).offline(30), none},
		"offline after it has noticed":              {quiet().hangs(40).during(41, 60, deviceAway).offline(45), none},
		"silence":                                   {quiet().leaves(10, fallsSilent).offline(65), none},
		"a late silence":                            {quiet().leaves(10, fallsSilent).offline(69), ghost},
		"silence after looking again":               {wasQuiet().leaves(10, fallsSilent).offline(44), ghost},
		"a late close":                              {quiet().leaves(10, closes).offline(29), ghost},
		"a lost gateway":                            {wasQuiet().during(5, 100, cutOff(0)).leaves(10, closes).offline(49), none},
		"a late loss of the gateway":                {wasQuiet().during(5, 100, cutOff(0)).leaves(10, closes).offline(53), ghost},
		"a gateway that is lost in the silence":     {wasQuiet().leaves(10, fallsSilent).during(25, 100, cutOff(0)).offline(69), none},
		"one that is lost after it has noticed":     {wasQuiet().leaves(10, fallsSilent).during(35, 100, cutOff(0)).offline(69), ghost},
		"a device whose arrival was still held":     {firstShownLate(quietWatcher), none},
		"one whose arrival was not":                 {firstShownLate(func(*moment) {}), shownAgain},
		"a device that is sent away":                {sentAway().offline(50), none},
		"a late Offline of that device":             {sentAway().offline(54), ghost},
		"its gateway is lost before it tells":       {sentAway().during(40, 100, cutOff(0)).offline(84), none},
		"its gateway is lost after it has told":     {sentAway().during(55, 100, cutOff(0)).offline(84), ghost},
		"a loss of the connection while it is held": {held().leaves(10, closes).during(40, 50, watcherAway).offline(85), none},
		"one that is a little late, and then held":  {newStory().during(27, 100, quietWatcher).leaves(10, closes).offline(52), none},
		"a held Offline":                            {held().leaves(10, closes).offline(50), none},
		"one that is held too long":                 {held().leaves(10, closes).offline(54), ghost},
		"one that is held from a watcher who looks": {newStory().during(0, 30, quietWatcher).leaves(10, closes).offline(34), ghost},
		"a held Offline of a device that is back":   {held().during(5, 25, deviceAway).offline(40), falseOffline},
		"a screen that notices a loss":              {held().during(20, 52, unaware), none},
		"a member who is kept after a reconnect":    {held().during(0, 20, inTheRoom).during(15, 18, watcherAway).leaves(20, signsOut).offline(20).vanishes(30), none},
		"one who is kept too long":                  {held().during(0, 20, inTheRoom).during(15, 18, watcherAway).leaves(20, signsOut).offline(20).vanishes(35), ghost},
		"one who is kept without a reconnect":       {held().during(0, 20, inTheRoom).leaves(20, signsOut).offline(20).vanishes(30), ghost},
		"one that does not":                         {held().during(20, 62, unaware), notTold},
	}.judge(t)
}

func TestJudgesOfPhones(t *testing.T) {
	cases{
		"offline by a clock that is ahead": {newStory().skewed(4).inBackground(10, 50, 25).offline(22), none},
		"offline before any clock says so": {newStory().skewed(4).inBackground(10, 50, 25).offline(20), falseOffline},
		"offline although it is back":      {newStory().skewed(4).inBackground(10, 15, 25).offline(22), falseOffline},
		"a glance just after a short stay": {newStory().inBackground(48, 49, 80).glanced(50), none},
		"an audit just after a short stay": {newStory().inBackground(93, 94, 200).audited("wrong"), none},
		"an audit long after it":           {newStory().inBackground(80, 81, 200).audited("wrong"), staysWrong},
		"a glance long after it":           {newStory().inBackground(40, 41, 80).glanced(50), notCurrent},
	}.judge(t)
}

func TestAuditWaitsOneHeartbeatForAQuietScreen(t *testing.T) {
	s, since := newStory().during(20, 100, quietWatcher), map[item]time.Duration{}
	wrong := map[item]string{{inWatch, 0}: "old", {inRoom, 0}: "old"}
	for _, step := range []struct{ at, overdue int }{{30, 1}, {54, 1}, {57, 2}} {
		if got := s.overdue(0, wrong, since, seconds(step.at)); len(got) != step.overdue {
			t.Errorf("at %d s: %v", step.at, got)
		}
	}
}

func TestJudgeOfReads(t *testing.T) {
	busy, hidden, member := facts{availability: presence.Busy}, facts{availability: presence.Offline}, facts{availability: presence.Busy, roomData: "7"}
	noted := func(text string) facts { return facts{availability: presence.Busy, note: text} }
	twoNotes := func() *story { return newStory().wrote(10, noteOf(0), "old").wrote(20, noteOf(0), "new") }
	cases{
		"the last note":                       {twoNotes().read(50, noted("new")), none},
		"an earlier note":                     {twoNotes().read(50, noted("old")), lostWrite},
		"a later note without an answer":      {twoNotes().tried(30, noteOf(0), "open").read(50, noted("open")), none},
		"the last note all the same":          {twoNotes().tried(30, noteOf(0), "open").read(50, noted("new")), none},
		"an earlier one without an answer":    {newStory().tried(10, noteOf(0), "open").wrote(20, noteOf(0), "new").read(50, noted("open")), lostWrite},
		"across a partition":                  {twoNotes().during(15, 60, cutOff(0)).read(50, noted("old")), none},
		"after the merge":                     {twoNotes().during(15, 30, cutOff(0)).read(50, noted("old")), lostWrite},
		"after a stop of all nodes":           {twoNotes().outage(25, 30).read(50, noted("old")), lostWrite},
		"after a restore":                     {twoNotes().restore(15, 25, 30).read(50, noted("old")), none},
		"less than the backup":                {twoNotes().restore(15, 25, 30).read(50, busy), lostWrite},
		"a device of the backup":              {newStory().leaves(20, signsOut).offline(20).restore(15, 25, 30).returns(31).read(50, facts{availability: presence.Away}), none},
		"another availability":                {newStory().read(50, facts{availability: presence.Away}), lostWrite},
		"a lost membership":                   {newStory().wrote(10, membership(0), set).read(50, busy), lostWrite},
		"a block":                             {newStory().wrote(10, blockOf(0, 0), set).read(50, hidden), none},
		"a lost block":                        {newStory().wrote(10, blockOf(0, 0), set).read(50, busy), notHidden},
		"a block that a watch ignores":        {newStory().wrote(10, blockOf(0, 0), set).shows(50, presence.Away), notHidden},
		"a lost end of a block":               {newStory().wrote(10, blockOf(0, 0), set).wrote(20, blockOf(0, 0), unset).read(50, hidden), lostWrite},
		"a lost consent":                      {newStory().wrote(10, consentOf(0), set).tried(20, optIn, set).read(50, facts{}), falseUnknown},
		"a hidden last seen":                  {newStory().wrote(10, hideLastSeen, set).read(50, facts{availability: presence.Busy, lastSeen: true}), notHidden},
		"a missing member":                    {newStory().during(10, 100, inTheRoom).read(50, busy), lostWrite},
		"a member who has left":               {newStory().during(10, 40, inTheRoom).read(50, member), keptInRoom},
		"one who has left across a partition": {newStory().during(10, 30, inTheRoom).during(28, 32, cutOff(0)).read(50, member), none},
		"a member after a reload":             {newStory().during(10, 30, inTheRoom).during(28, 30, deviceAway).read(50, member), none},
	}.judge(t)
}

func TestJudgeOfViews(t *testing.T) {
	cases{
		"a view that stays wrong":          {newStory().audited("wrong"), staysWrong},
		"a view that is repaired too late": {newStory().audited("wrong").audited(""), wrongView},
		"a view that is stale in secret":   {newStory().during(20, 40, func(m *moment) { m.watchers[0] = connection{unaware: true} }), notTold},
		"a view at a node that is cut off": {newStory().during(20, 40, cutOff(1)), servedAlone},
		"a read that lacks a member":       {newStory().probed(50), notKnownYet},
		"a read across a partition":        {newStory().during(40, 60, cutOff(0)).probed(50), none},
	}.judge(t)
}

func TestAuditComparesWhatTwoReadsAgreeOn(t *testing.T) {
	for _, it := range []item{{inWatch, 3}, {inRoom, 0}, {inGroup, everybody}} {
		old, fresh := screen{it: "old"}, screen{it: "fresh"}
		for _, l := range []look{{shown: old, read: fresh}, {shown: old}, {read: fresh}} {
			if differences(l, l)[it] == "" {
				t.Errorf("%v was not found", l)
			}
		}
		if wrong := differences(look{shown: old, read: old}, look{shown: old, read: fresh}); len(wrong) > 0 {
			t.Errorf("%v: a change that is on its way gives %v", it, wrong)
		}
	}
}

func TestGraceAfterAnOutageCoversTheFirstClient(t *testing.T) {
	s := newStory().leaves(10, closes).offline(25).outage(30, 40).shows(40, presence.Busy).offline(55)
	s.outages[0] = outage{began: seconds(30) + tick*3/4, saved: seconds(5)}
	s.sightings[0][0][inWatch][2].time -= tick / 2 // it connects between two moments
	if got := judge(&s.history).score; got.Failed != 0 {
		t.Errorf("got %+v, want no failure", got)
	}
}
