package clustertest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// script is a parsed and checked scenario.
type script struct {
	name  string
	title string // its first comment
	short bool   // also part of the short form
	cable bool   // it needs namespaces
	disk  bool   // it needs disks of its own
	clock bool   // it needs clocks that can be set
	trace bool   // it needs system calls that fail
	delay bool   // it needs cables that take their time
	steps []step

	oldest string // the oldest release that it runs; empty: none
	page   bool   // the nodes serve the page
	names  bool   // tokens may name their users by a name
	stores bool   // it stores belongings, which need an admin token and a receiver of webhooks
}

// step is one line.
type step struct {
	line  int
	verb  string
	names []string // nodes
	count int
	time  time.Duration
	shift time.Duration // may be below zero
	word  string
}

func (s step) String() string {
	words := append([]string{s.verb}, s.names...)
	if s.count > 0 {
		words = append(words, strconv.Itoa(s.count))
	}
	if s.word != "" {
		words = append(words, s.word)
	}
	if s.shift != 0 {
		words = append(words, s.shift.String())
	}
	if s.time > 0 {
		words = append(words, s.time.String())
	}
	return strings.Join(words, " ")
}

// verbs lists all steps with their arguments. N is a number, D a duration, SHIFT a duration that may be negative, NODE a
// node's name, NODES one or more, and a|b a choice. Other words stand for themselves, and all after a [ is optional.
var verbs = map[string]string{
	"short":       "",                           // the scenario is part of the short form
	"disk":        "NODE N",                     // before it is there: its data is on a disk of its own, of N MiB
	"roles":       "NODE gateway|presence",      // before the node starts: it has only this role
	"mincopies":   "N",                          // before they are there: no node takes changes that fewer than N could keep
	"alone":       "",                           // before they are there: a node serves without the others, by --expect 1
	"delay":       "NODE D",                     // before the node starts: its packets are delayed by this time, plus up to a tenth
	"clock":       "NODE SHIFT",                 // its machine's clock is so far ahead from now on; before it is there: from the start
	"drift":       "NODE N",                     // its machine's clock runs N % too fast, until it is set
	"program":     programForm,                  // from their next start they run that release, or today's program
	"unfit":       "NODE within D",              // start a node whose clock is wrong: it must not serve, and say why
	"nodes":       "N",                          // start n1 .. nN and wait until they are one cluster
	"users":       "N",                          // that many simulated users come on line, and publish from now on; once-writers write, a reader follows the feed
	"outside":     "N",                          // so many of another tenant watch some of them
	"traffic":     "D",                          // let it go on for so long
	"hush":        "",                           // the once-writers write nothing until the next correct or kept
	"kill":        "NODES",                      // SIGKILL, to all at once
	"killall":     "",                           // the same to every node
	"blackout":    "",                           // all lose power at once: each disk keeps only the data that was written to it
	"vanish":      "NODES",                      // SIGKILL, and the devices of those connected to it are gone too
	"pause":       "NODE",                       // SIGSTOP
	"resume":      "NODE",                       // SIGCONT
	"stop":        "NODE",                       // SIGTERM: it must hand over and end by itself, with exit code 0
	"drain":       "NODE",                       // POST /admin/v1/drain: the same
	"start":       "NODES [ apart D",            // start nodes that have ended, or new ones, in this order, and wait until all agree
	"wipe":        "NODE",                       // delete its data; it must have ended
	"corrupt":     "NODE bit|truncate|manifest", // damage its data; it must have ended
	"refuses":     "NODE",                       // it does not start, and says that --reset-data helps
	"reset":       "NODE",                       // start it with --reset-data
	"fill":        "NODE N",                     // leave N MiB free on its disk, and wait until it has noticed
	"free":        "NODE",                       // give the room back, and wait until it has noticed
	"slow":        "NODES D",                    // their disks take so long for each sync
	"quick":       "NODES",                      // undo slow
	"broken":      "NODE within D",              // its disk fails: it must end, and say why
	"link":        "NODE up|down",               // pull or plug its cable
	"flap":        "NODE D",                     // for so long its cable is out for a second and in for a second, again and again
	"cut":         "NODE from NODE",             // the first drops the packets of the second
	"loss":        "NODE N",                     // it drops N percent of its incoming packets
	"mend":        "NODE",                       // undo its cuts
	"part":        "NODE",                       // all packets between it and the others are dropped; clients reach all
	"heal":        "",                           // mend all nodes
	"policy":      "NODE open|closed|testament", // hide the users from the other tenant, or show them; testament hides them and kills the node after its answer
	"obeyed":      "within D",                   // every node has the policy, and the other tenant sees exactly what it allows
	"store":       "NODES",                      // through each of them a new tenant stores belongings of every kind
	"intact":      "within D",                   // every node has all belongings, and their subscribers are still called
	"crosswrite":  "",                           // every kind of write goes through every gateway to every owner, and replaces the one before
	"rewrite":     "NODE NODE",                  // a policy is read at a new node and written at an old one, and the other way round
	"rooms":       "N",                          // visitors at every gateway enter so many rooms; one at each knows no other address
	"mingle":      "",                           // each visitor changes their data everywhere, and leaves one room
	"together":    "within D",                   // every visitor who can reach a node sees exactly the others who can, with their data
	"stayed":      "",                           // since the start nobody was seen to leave a room who has not left it, or lost their only node
	"unlisted":    "NODES within D",             // no node lists them
	"readonly":    "NODE within D",              // it refuses changes, as too few could keep them, and goes on to answer readers
	"listed":      "within D",                   // every node lists all that live
	"present":     "within D",                   // the same, even while shards are moving
	"ghosts":      "gone within D",              // no vanished device is shown any more
	"correct":     "within D",                   // stop publishing; every watcher must have the true state, and nothing may be lost
	"kept":        "within D",                   // nothing that once-writers were told is written may be missing
	"settled":     "within D",                   // every node has all copies that it should have
	"checked":     "",                           // node check of all nodes that can be asked finds nothing wrong in their copies
	"durability":  "N within D",                 // answers and reports give N copies
	"calm":        "",                           // since the start no shard has changed its owner three times within a minute
	"unmoved":     "",                           // since the start no shard was copied to a node that does not keep it
	"answered":    "",                           // since the start no publish was given up without an answer
	"steady":      "",                           // no connected user has been shown as offline since the start
	"online":      "",                           // the same, also for the clients of nodes that hung or were cut off
	"elsewhere":   "NODE within D",              // of the last fault, all its clients are connected to other nodes
	"relieved":    "NODE within D",              // of the last fault, other nodes serve all its shards
	"restored":    "NODE within D",              // of the end of the last fault, it alone serves its shards again
	"unrelieved":  "",                           // since the start no node has given its shards away because of its disk
	"serve":       "within D",                   // of publishes after the fault, or before the first, 99 % must have been answered in that time
	"others":      "within D",                   // the same for owners and gateways that were not touched
	"newcomers":   "N within D",                 // so many new users publish, one after the other: 99 % must have been answered in that time
	"intruder":    "key|ca|name",                // start a process with a wrong gossip key, certificate or cluster name
	"garbage":     "NODE",                       // send invalid data to its gossip and data ports
	"undisturbed": "within D",                   // all nodes still agree, and none has ended
}

var programForm = "NODES " + lastRelease + "|new"

var (
	nodeName = regexp.MustCompile(`^n[1-9][0-9]?$`)
	maxTime  = 5 * time.Minute
	maxCount = 2000
	maxShift = 24 * time.Hour
)

// parse reads a scenario. Errors name the line.
func parse(name, text string) (*script, error) {
	s := &script{name: name}
	for i, line := range strings.Split(text, "\n") {
		line, comment, _ := strings.Cut(line, "#")
		if s.title == "" {
			s.title = strings.TrimSpace(comment)
		}
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		st, err := parseStep(words)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, i+1, err)
		}
		st.line = i + 1
		switch st.verb {
		case "short":
			s.short = true
			continue
		case "link", "flap", "cut", "loss", "mend", "part", "heal":
			s.cable = true
		case "disk":
			s.disk = true
		case "delay":
			s.cable, s.delay = true, true
		case "broken", "slow":
			s.trace = true
		case "clock", "drift":
			s.clock = true
		case "program":
			if st.word != "new" {
				s.oldest = st.word
			}
		case "store", "crosswrite":
			s.stores, s.page, s.names = true, true, true
		}
		s.steps = append(s.steps, st)
	}
	return s, s.check()
}

func parseStep(words []string) (step, error) {
	form, ok := verbs[words[0]]
	if !ok {
		return step{}, fmt.Errorf("%q is no step; there are %s", words[0], strings.Join(sorted(verbs), ", "))
	}
	st := step{verb: words[0]}
	rest := words[1:]
	for _, f := range strings.Fields(form) {
		if f == "[" {
			if len(rest) == 0 {
				break
			}
			continue
		}
		n := 1
		if f == "NODES" {
			n = max(1, slices.IndexFunc(append(rest, ""), func(w string) bool { return !nodeName.MatchString(w) }))
		}
		if len(rest) < n {
			return st, fmt.Errorf("%s is followed by %s", st.verb, form)
		}
		for _, w := range rest[:n] {
			if err := st.take(f, w); err != nil {
				return st, fmt.Errorf("%s is followed by %s: %w", st.verb, form, err)
			}
		}
		rest = rest[n:]
	}
	if len(rest) > 0 {
		return st, fmt.Errorf("%s is followed by %q: what does %q mean?", st.verb, form, strings.Join(rest, " "))
	}
	return st, nil
}

// take reads one word as its place in the form wants it.
func (s *step) take(form, word string) (err error) {
	switch {
	case form == "N":
		s.count, err = strconv.Atoi(word)
		if err != nil || s.count < 1 || s.count > maxCount {
			return fmt.Errorf("%q is no number from 1 to %d", word, maxCount)
		}
	case form == "D":
		s.time, err = time.ParseDuration(word)
		if err != nil || s.time <= 0 || s.time > maxTime {
			return fmt.Errorf("%q is no time up to %s, as 500ms or 20s", word, maxTime)
		}
	case form == "SHIFT":
		s.shift, err = time.ParseDuration(word)
		if err != nil || s.shift.Abs() > maxShift {
			return fmt.Errorf("%q is no time up to %s, as 4s or -1h", word, maxShift)
		}
	case strings.HasPrefix(form, "NODE"):
		if !nodeName.MatchString(word) {
			return fmt.Errorf("%q is no node, as n1", word)
		}
		s.names = append(s.names, word)
	case strings.Contains(form, "|"):
		if !slices.Contains(strings.Split(form, "|"), word) {
			return fmt.Errorf("%q is none of %s", word, form)
		}
		s.word = word
	case form != word:
		return fmt.Errorf("%q stands where %q should", word, form)
	}
	return nil
}

// early lists the steps that may come before the cluster starts, and late those that need users.
var (
	early  = []string{"disk", "roles", "delay", "mincopies", "alone"}
	either = []string{"clock", "program"} // may stand there, too
	late   = []string{
		"correct", "answered", "kept", "hush", "serve", "others", "newcomers", "readonly", "steady", "calm", "ghosts", "traffic", "durability", "outside", "policy", "obeyed",
		"killall", "blackout", "part", "heal", "online", "elsewhere", "quick", "rooms", "mingle", "together", "stayed",
	}
)

// check refuses a scenario that cannot work. The cluster must come first, then its users, and a check at the end.
func (s *script) check() error {
	first := slices.IndexFunc(s.steps, func(st step) bool { return !slices.Contains(early, st.verb) && !slices.Contains(either, st.verb) })
	switch {
	case s.title == "":
		return fmt.Errorf("%s: begin with a comment that says what is shown", s.name)
	case first < 0 || s.steps[first].verb != "nodes":
		return fmt.Errorf("%s: the first step must be nodes", s.name)
	case !slices.ContainsFunc(s.steps, func(st step) bool { return st.verb == "correct" }):
		return fmt.Errorf("%s: nothing is checked: there is no step correct", s.name)
	}
	users, disks := false, 0
	for i, st := range s.steps {
		switch st.verb {
		case "users":
			users = true
		case "disk":
			disks++
		}
		switch {
		case i > first && st.verb == "nodes":
			return fmt.Errorf("%s:%d: nodes can be said once", s.name, st.line)
		case i > first && slices.Contains(early, st.verb):
			return fmt.Errorf("%s:%d: %s must be said before nodes", s.name, st.line, st.verb)
		case !users && slices.Contains(late, st.verb):
			return fmt.Errorf("%s:%d: %s needs users before it", s.name, st.line, st.verb)
		case st.verb == "blackout" && disks < s.steps[first].count:
			return fmt.Errorf("%s:%d: blackout needs a disk for every node", s.name, st.line)
		}
	}
	return nil
}
