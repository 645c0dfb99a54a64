package spread

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const between = 20 * time.Second

// route returns the gateway at which a client arrives that another has sent away.
type route func(p *pool, from int) int

func pinned(_ *pool, from int) int     { return from }
func nextInList(p *pool, from int) int { return (from + 1) % len(p.clients) }
func atRandom(p *pool, _ int) int      { return p.dice.IntN(len(p.clients)) }
func toFewest(p *pool, _ int) int      { return slices.Index(p.clients, slices.Min(p.clients)) }

// pool is a model of gateways that each follow a Rule.
type pool struct {
	clients []int
	route   route
	members string
	calm    bool
	dice    *rand.Rand

	now      time.Time
	rules    []Rule
	last     []Look
	greatest int // the most clients that were sent at one time
}

func newPool(r route, clients ...int) *pool {
	return &pool{
		clients: slices.Clone(clients), route: r, calm: true, dice: rand.New(rand.NewPCG(1, 2)),
		rules: make([]Rule, len(clients)), last: make([]Look, len(clients)),
	}
}

// run lets time pass, and returns the number of clients that were sent away.
func (p *pool) run(d time.Duration) (sent int) {
	for range d / between {
		p.now = p.now.Add(between)
		seen, before := slices.Clone(p.clients), sent
		for i := range p.rules {
			wave := p.rules[i].Next(Look{
				Now: p.now, Members: p.members, Calm: p.calm, Own: seen[i], Others: slices.Delete(slices.Clone(seen), i, i+1),
				Sent: p.last[i].Sent, Returned: p.last[i].Returned,
			})
			p.last[i] = Look{Sent: wave}
			sent += wave
			for range wave {
				p.clients[i]--
				to := p.route(p, i)
				p.clients[to]++
				if to == i {
					p.last[i].Returned++
				}
			}
		}
		p.greatest = max(p.greatest, sent-before)
	}
	return sent
}

func TestClientsSpreadAndThenStay(t *testing.T) {
	for name, r := range map[string]route{"at random": atRandom, "to the fewest": toFewest, "by a list": nextInList} {
		for _, clients := range [][]int{{1000, 0}, {3000, 3000, 0}, {9000, 0, 0}, {90000, 70000, 40000, 20000, 0}} {
			p, total := newPool(r, clients...), 0
			for _, n := range clients {
				total += n
			}
			sent := p.run(time.Hour)
			if most := slices.Max(p.clients); float64(most) > clearly*float64(total)/float64(len(clients)) {
				t.Errorf("%s: %v became %v", name, clients, p.clients)
			}
			if later := p.run(24 * time.Hour); later > 0 || sent > total*3/2 || p.greatest > largestWave {
				t.Errorf("%s: of %v, %d were sent, up to %d at a time, and %d later", name, clients, sent, p.greatest, later)
			}
		}
	}
}

func TestSmallSurplusesStay(t *testing.T) {
	for _, clients := range [][]int{{98, 0}, {70, 0, 0}, {12400, 7600}, {50000}, {0, 0}} {
		if sent := newPool(atRandom, clients...).run(time.Hour); sent > 0 {
			t.Errorf("of %v, %d were sent", clients, sent)
		}
	}
}

func TestASurplusMustLastInACalmCluster(t *testing.T) {
	for name, disturb := range map[string]func(*pool){
		"a gateway does not serve": func(p *pool) {
			p.calm = false
			p.run(between)
			p.calm = true
		},
		"a node restarts": func(p *pool) { p.members += "x" },
	} {
		p := newPool(atRandom, 1000, 0)
		for range 5 {
			if sent := p.run(Patience); sent > 0 {
				t.Fatalf("%s: %d were sent", name, sent)
			}
			disturb(p)
		}
		if p.run(Patience+between) == 0 {
			t.Errorf("%s: nobody was sent afterwards", name)
		}
		disturb(p)
		if sent := p.run(Patience); sent > 0 {
			t.Errorf("%s: the sending went on with %d", name, sent)
		}
	}
}

func TestPinnedClientsCostOneTrialForEachChangeOfTheMembers(t *testing.T) {
	p := newPool(pinned, 50000, 0, 0)
	for range 2 {
		if sent := p.run(24 * time.Hour); sent != trialWave {
			t.Errorf("%d were sent, want %d", sent, trialWave)
		}
		p.members += "x"
	}
}

func TestABalancersWeightsAreKept(t *testing.T) {
	threeToOne := func(p *pool, _ int) int { return p.dice.IntN(4) / 3 }
	for _, clients := range [][]int{{7500, 2500}, {10000, 0}} {
		p := newPool(threeToOne, clients...)
		p.run(time.Hour)
		if later := p.run(24 * time.Hour); p.clients[0] < 7000 || p.clients[0] > 8200 || later > 0 {
			t.Errorf("%v became %v, and %d were sent later", clients, p.clients, later)
		}
	}
}

// Such a balancer sends the clients back only after the gateway has looked for them.
func TestSendingEndsEvenIfItSeemsToHelp(t *testing.T) {
	p := newPool(nextInList, 1000, 0)
	sent := 0
	for range 1000 {
		sent += p.run(between)
		copy(p.clients, []int{1000, 0})
	}
	if sent < budget*1000 || sent > budget*1000+100 {
		t.Errorf("%d were sent", sent)
	}
}

func TestClientsOfAWaveBeforeARestartDoNotCount(t *testing.T) {
	p := newPool(pinned, 1000, 0)
	p.last[0].Returned = 30
	if sent := p.run(time.Hour); sent != trialWave {
		t.Errorf("%d were sent, want %d", sent, trialWave)
	}
}

func TestGatewaysThatGetNoClientsCostOneTrial(t *testing.T) {
	firstThree := func(p *pool, _ int) int { return p.dice.IntN(3) }
	p := newPool(firstThree, 400, 400, 400, 0, 0, 0)
	if sent := p.run(24 * time.Hour); sent != 3*trialWave {
		t.Errorf("%d were sent, want %d", sent, 3*trialWave)
	}
}
