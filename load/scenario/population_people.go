package scenario

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// The files named population_* generate the users of a load test: their organisations, watch lists and devices, and the events
// that they perform.
//
//	Config + seed --> Generate --> People --> Logins, Events --> a runner
//
// It uses no clock, I/O, goroutine or global randomness. The same configuration and seed give the same users and events
// on every machine. Times are offsets from the start of a phase.
//
// Events are yielded in time order, and simultaneous events in a fixed order.

// PeopleConfig describes a population. Check validates it.
type PeopleConfig struct {
	Users      int
	Tenants    int     // organisations; the n-th is about 1/n the size of the first
	Even       bool    // the organisations have the same size instead
	Foreign    float64 // share of contacts that are in another organisation
	Contacts   Contacts
	Team       int // size of a team, whose members all watch each other; 1 means no teams
	Department int // number of teams that watch each other; 0 means 1
	Hot        Hot
	Web        float64 // share of people with a second, Web device
	Mobile     float64 // share of people with a phone
	PhoneOnly  float64 // share of people whose only device is a phone; Web and Mobile are shares of the others
	Virtual    float64 // share of users whose devices are virtual endpoints, which have no socket
	Stored     int     // total users in the store, including those who never log in; 0 means Users
	Calendars  float64 // share of users who have a calendar of the maximum size
	Pages      float64 // share of users whose devices are open pages, which watch groups instead of contacts
}

// Contacts is the distribution of the number of users that a user watches. It is log-normal, as in real address books:
// most have few contacts and some have very many.
type Contacts struct {
	Median int     // 0: nobody watches anybody
	Sigma  float64 // standard deviation of the logarithm; with 0 everybody has the median
	Most   int
}

// Hot describes a few users who each have very many watchers and do not watch them back.
type Hot struct{ Users, Watchers int }

// MaxContacts is the largest watch list that a node allows for one endpoint.
const MaxContacts = 1000

// Kind is the kind of a device.
type Kind uint8

// The kinds of devices. A user's first device publishes the user's changes.
const (
	Desktop Kind = iota
	Web
	Mobile
)

func (k Kind) String() string { return [...]string{"Desktop", "Web", "Mobile"}[k] }

// Device is one endpoint of a user.
type Device struct {
	User int32
	Kind Kind
}

// People is a population. It is not changed after Generate.
type People struct {
	Config  PeopleConfig
	Seed    uint64
	Tenant  []int32   // each user's tenant
	Watches [][]int32 // the users that each user watches, in ascending order
	Watched []int32   // the number of users who watch each user
	Hot     []int32   // the hot users, in ascending order
	Devices []Device  // grouped by user, in the order of their kinds
	First   []int32   // the index in Devices of each user's first device
	Virtual []bool    // whether each user's devices are virtual endpoints
	Pages   []bool    // whether each user's devices are open pages

	Part  Part    // Devices holds only this part's devices
	whole *People // the population before Split; nil if it was not split
}

// Check validates the configuration. With an error it returns the name of the invalid field.
func (c PeopleConfig) Check() (field string, err error) {
	switch {
	case c.Users < 2:
		return "users", fmt.Errorf("at least 2 people, not %d", c.Users)
	case c.Tenants < 1 || c.Tenants > c.Users/2:
		return "tenants", fmt.Errorf("1 to %d with %d users, not %d", c.Users/2, c.Users, c.Tenants)
	case c.Foreign > 0 && c.Tenants == 1:
		return "foreign", fmt.Errorf("contacts in another organisation need more than one tenant")
	case c.Contacts.Most < c.Contacts.Median:
		return "contacts.most", fmt.Errorf("%d is below the median of %d", c.Contacts.Most, c.Contacts.Median)
	case c.Team > c.Contacts.Most+1:
		return "team", fmt.Errorf("in a team of %d everybody watches %d people, and contacts.most is %d", c.Team, c.Team-1, c.Contacts.Most)
	case c.Team*c.Department > c.Contacts.Most+1:
		return "department", fmt.Errorf("in %d teams of %d everybody watches %d people, and contacts.most is %d",
			c.Department, c.Team, c.Team*c.Department-1, c.Contacts.Most)
	case c.Hot.Users > 0 && c.Hot.Watchers > c.Users-c.Hot.Users:
		return "hot.watchers", fmt.Errorf("%d watchers, but there are only %d other users", c.Hot.Watchers, c.Users-c.Hot.Users)
	case c.Stored > 0 && c.Stored < c.Users:
		return "stored", fmt.Errorf("%d people altogether, and %d of them come", c.Stored, c.Users)
	case c.Hot.Users+c.Contacts.Most > MaxContacts:
		return "contacts.most", fmt.Errorf("with %d hot users it can be %d at most", c.Hot.Users, MaxContacts-c.Hot.Users)
	}
	return "", nil
}

// Each aspect has its own random stream, so that changing one does not alter the others.
const (
	streamGraph = 1 + iota
	streamDevices
	streamLogins
	streamPublish
	streamHot
	streamFlicker
	streamStorm
	streamSlow
	streamDay
	streamVirtual
	streamParts
	streamShift
	streamPages
	streamPhoneOnly
	streamPhones
	streamCycles
	streamReads
	streamCalls
)

func source(seed, stream uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, stream)) }

// Generate creates a population from a seed. c must have passed Check.
func Generate(c PeopleConfig, seed uint64) *People {
	tenant := tenants(c.Users, c.Tenants)
	if c.Even {
		for u := range tenant {
			tenant[u] = int32(u * c.Tenants / c.Users)
		}
	}
	return generate(c, seed, tenant)
}

// InTenants returns the population that p would be if its users had these tenants, whose numbers must ascend from 0.
func (p *People) InTenants(tenant []int32) *People {
	if slices.Equal(tenant, p.Tenant) {
		return p
	}
	c := p.Config
	c.Tenants = int(tenant[len(tenant)-1]) + 1
	if c.Tenants == 1 {
		c.Foreign = 0
	}
	return generate(c, p.Seed, tenant).Split(p.Part)
}

func generate(c PeopleConfig, seed uint64, tenant []int32) *People {
	p := &People{Config: c, Seed: seed, Tenant: tenant}
	p.Pages = make([]bool, c.Users)
	for _, u := range sample(source(seed, streamPages), c.Users, c.Pages) {
		p.Pages[u] = true
	}
	p.graph(source(seed, streamGraph))
	p.devices(source(seed, streamDevices))
	p.Virtual = make([]bool, c.Users)
	for _, u := range sample(source(seed, streamVirtual), c.Users, c.Virtual) {
		p.Virtual[u] = true
	}
	return p
}

// Tenants returns the tenant of every stored user. The users who never log in come last and have the same distribution.
func (p *People) Tenants() []int32 {
	all := slices.Clone(p.Tenant)
	for u := len(p.Tenant); u < p.Config.Stored; u++ {
		all = append(all, p.Tenant[u%len(p.Tenant)])
	}
	return all
}

// Hosted returns the number of virtual endpoints and the total length of their watch lists.
func (p *People) Hosted() (devices, pairs int) {
	for u, virtual := range p.Virtual {
		if virtual {
			from, to := p.Of(int32(u))
			devices += int(to - from)
			pairs += len(p.Watches[u]) * int(to-from)
		}
	}
	return devices, pairs
}

// tenants assigns users to n tenants in consecutive blocks. The k-th tenant is about 1/k the size of the first, and
// none is empty.
func tenants(users, n int) []int32 {
	total := 0.0
	for t := range n {
		total += 1 / float64(t+1)
	}
	of := make([]int32, users)
	at, sum := 0, 0.0
	for t := range n {
		sum += 1 / float64(t+1)
		end := max(int(sum/total*float64(users)+0.5), at+1)
		end = min(end, users-(n-t-1))
		for ; at < end; at++ {
			of[at] = int32(t)
		}
	}
	for ; at < users; at++ {
		of[at] = int32(n - 1)
	}
	return of
}

func (p *People) devices(r *rand.Rand) {
	p.First = make([]int32, p.Config.Users)
	phoneOnly := sample(source(p.Seed, streamPhoneOnly), p.Config.Users, p.Config.PhoneOnly)
	for u := range p.Config.Users {
		p.First[u] = int32(len(p.Devices))
		if _, only := slices.BinarySearch(phoneOnly, int32(u)); only {
			p.Devices = append(p.Devices, Device{int32(u), Mobile})
			continue
		}
		p.Devices = append(p.Devices, Device{int32(u), Desktop})
		if r.Float64() < p.Config.Web {
			p.Devices = append(p.Devices, Device{int32(u), Web})
		}
		if r.Float64() < p.Config.Mobile {
			p.Devices = append(p.Devices, Device{int32(u), Mobile})
		}
	}
}

// Of returns the range [from, to) of the user's devices in p.Devices.
func (p *People) Of(user int32) (from, to int32) {
	if int(user)+1 < len(p.First) {
		return p.First[user], p.First[user+1]
	}
	return p.First[user], int32(len(p.Devices))
}

// Pairs returns the number of (user, watched user) pairs and the number of (device, watched user) pairs.
func (p *People) Pairs() (people, devices int) {
	for u, list := range p.Watches {
		from, to := p.Of(int32(u))
		people += len(list)
		devices += len(list) * int(to-from)
	}
	return people, devices
}

// Observers returns, for each user, the number of devices that watch that user.
func (p *People) Observers() []int32 {
	n := make([]int32, p.Config.Users)
	for u, list := range p.Watches {
		from, to := p.Of(int32(u))
		for _, w := range list {
			n[w] += to - from
		}
	}
	return n
}

// Slow returns a random share of the device indexes in ascending order. The same seed gives the same devices.
func (p *People) Slow(share float64) []int32 {
	return sample(source(p.Seed, streamSlow), len(p.Devices), share)
}

// sample returns a random share of the numbers below n, in ascending order.
func sample(r *rand.Rand, n int, share float64) []int32 {
	if share <= 0 {
		return nil
	}
	k := min(max(int(share*float64(n)+0.5), 1), n)
	all := r.Perm(n)[:k]
	slices.Sort(all)
	out := make([]int32, k)
	for i, x := range all {
		out[i] = int32(x)
	}
	return out
}
