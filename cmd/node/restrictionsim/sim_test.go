// Package restrictionsim plays random sequences of requests and faults on three real nodes in virtual time. It fails if anybody
// gains access or visibility at a step that did not ask for it. It is here because it runs the command restore.
package restrictionsim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/test/testkit"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seedCount = flag.Uint64("seeds", 1, "the number of seeds")
)

// rounds is how often a seed plays each of the steps.
const rounds = 3

func TestARestrictionEndsOnlyByARequestThatNamesIt(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(t, seed) })
		})
	}
}

// story is one seed's cluster, with the restrictions that requests have made and none has lifted.
type story struct {
	*cluster
	dice *rand.Rand
	log  []string

	people      []*person
	strict      map[string]bool // the settings of strictPolicy that are in force
	keys        []string        // the secrets of the API keys, by number
	revokedKeys map[int]bool
	backups     []string // their paths, the oldest first
	notesSeen   int
}

func play(t *testing.T, seed uint64) {
	time.Sleep(time.Until(time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC))) // versions cannot express synctest's year 2000
	s := &story{cluster: newCluster(t, seed), dice: rand.New(rand.NewPCG(seed, 0)), strict: map[string]bool{}, revokedKeys: map[int]bool{}}
	defer s.close()
	defer func() {
		if t.Failed() {
			t.Logf("go test ./cmd/node/restrictionsim -seed=%d -seeds=1\n%s", seed, strings.Join(s.log, "\n"))
		}
	}()
	s.setUp()
	for range rounds {
		for _, i := range s.dice.Perm(len(steps)) {
			p := s.people[s.dice.IntN(len(s.people))]
			s.say("%s (%s)", steps[i].name, p.mail())
			steps[i].play(s, p)
			time.Sleep(settleTime)
			s.judge()
		}
	}
	// No step may have dropped a leaving date either.
	s.say("all leaving dates come")
	s.pause(longestNotice)
	s.judge()
	if s.notesSeen == 0 {
		t.Error("the viewer has never seen a note, so the story proves nothing")
	}
}

func (s *story) say(format string, args ...any) {
	s.log = append(s.log, time.Now().Format("2006-01-02 15:04:05 ")+fmt.Sprintf(format, args...))
}

func (s *story) coin() bool { return s.dice.IntN(2) == 0 }

func pick[T any](s *story, list ...T) T { return list[s.dice.IntN(len(list))] }
