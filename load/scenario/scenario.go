package scenario

import "time"

// Scenario describes one load test. It comes entirely from a file, so the same file and seed give the same test.
type Scenario struct {
	Name       string
	About      string
	Seed       uint64
	Duration   time.Duration // length of the load, which starts after all devices have connected
	Warmup     time.Duration // the first part of Duration, which is not measured
	Settle     time.Duration // time after the load within which every watcher who looks must have the latest state
	Population PeopleConfig
	Connect    Connect
	Clients    Clients
	Rooms      Rooms
	Phones     Phones
	Backend    Backend
	Activity   Activity
	Disturb    Disturbance
	Slow       Slow
	Policy     Policy
	Target     Target
	Faults     []Fault
	Objectives []Objective
	Source     string  // the file's text, for reports
	Scaled     float64 // the factor that Scale applied; 0 if the scenario was not scaled
}

// Connect describes how users log in.
type Connect struct {
	Over     time.Duration
	Measured bool          // the logins are part of the measured load, and Duration includes them
	Token    time.Duration // lifetime of the tokens that the load tester signs; they are renewed in time
	InFlight int           // maximum number of concurrent logins; 0 means no limit
	SSE      float64       // share of the devices that use server-sent events
}

// Clients says how closely the sockets imitate the SDKs.
type Clients struct {
	JSON  float64 // share of the devices that speak JSON and acknowledge as the TypeScript SDK does; pages always do
	Pings bool    // devices ping their node, and leave one that does not answer
	Quiet float64 // share of the prompt sockets that nobody looks at
	TLS   bool    // the load tester's own nodes require TLS

	UnstoredLists bool // sockets ask the nodes not to store their watch lists
	ByTeam        bool // sockets name their team as the place that a load balancer hashes
}

// Heartbeat is the longest time for which a node holds the changes of a quiet device.
const Heartbeat = 25 * time.Second

// Returns reports whether a device whose outage ends at the given time of the load comes back during the test. One that would
// return more than Settle after the load stays away.
func (s *Scenario) Returns(at time.Duration) bool { return at <= s.Duration+s.Settle }

// LookingSettle returns the time after the load within which the watchers who look must have the latest state. Settle counts
// from the last moment at which a device may return.
func (s *Scenario) LookingSettle() time.Duration {
	var late time.Duration
	if f := s.Disturb.Flicker; f.Share > 0 {
		late = f.Away
	}
	for _, storm := range s.Disturb.Storms {
		if s.Returns(storm.At + storm.Away) {
			late = max(late, storm.At+storm.Over+storm.Away+storm.Spread-s.Duration)
		}
	}
	return min(late, s.Settle) + s.Settle
}

// LongestSettle is like LookingSettle for all watchers, including the quiet ones.
func (s *Scenario) LongestSettle() time.Duration {
	if s.Clients.Quiet > 0 {
		return s.LookingSettle() + Heartbeat
	}
	return s.LookingSettle()
}

// Rooms describes the people whose first device is in rooms.
type Rooms struct {
	Share  float64 // of all people
	Each   int     // rooms that each of them is in
	Size   int     // members of a room at the beginning
	Typing float64 // starts and stops of typing a second, of all members together
	Moves  float64 // moves to another room a second, likewise
	// Followed gives each tenant an application that follows who enters and leaves.
	Followed bool
}

// Slow gives the shares of all devices that simulate slow consumers.
type Slow struct {
	Silent  float64 // share of devices that read, but never acknowledge
	Stopped float64 // share of devices that stop reading once connected
}

// Policy is the tenant policy for nodes that the load tester starts. The policies of other nodes are not changed.
type Policy struct {
	ChangeInterval time.Duration // minimum time between two announced changes of a user
	Grace          time.Duration // how long a disconnected device still counts as present
	Unlimited      bool          // lift the quotas on publishing
}

// Default returns the values of the fields that a scenario file leaves out.
func Default() Scenario {
	return Scenario{
		Seed: 1, Duration: 30 * time.Second, Settle: 15 * time.Second,
		Population: PeopleConfig{
			Users: 200, Tenants: 1, Team: 6,
			Contacts: Contacts{Median: 20, Sigma: 0.8, Most: 300},
		},
		Connect:  Connect{Over: 5 * time.Second, Token: 23 * time.Hour},
		Activity: Activity{Kind: KindRate, Rate: 20, Pause: 3 * time.Second, Speed: 60, Start: 9 * time.Hour, InFlight: 64, Until: UntilAnswered},
		Rooms:    Rooms{Each: 1, Size: 10},
		Phones:   Phones{Foreground: 2 * time.Minute},
		Backend:  Backend{Users: 1},
		Policy:   Policy{Grace: 15 * time.Second},
		Target:   Target{Nodes: 1},
	}
}
