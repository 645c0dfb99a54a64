package scenario

import (
	"embed"
	"fmt"
	"strings"
)

//go:embed shipped/*.yaml
var shipped embed.FS

// order lists the shipped scenarios for display, from the simplest to the most specialised.
var order = []string{
	"smoke", "steady", "office", "product", "login-storm", "reconnect-storm", "hot-user", "flapping", "slow-consumers", "rooms", "office-day",
	"hospital", "call-centre", "school", "limit", "saturation", "large", "million", "chaos", "soak",
	"fanout", "overload", "durable", "wear", "reconnect", "idle", "cold-start", "replicated", "calendars", "resync",
	"morning", "celebrity", "morning-and-loss", "surge",
}

// Shipped returns the names of the scenarios built into the program.
func Shipped() []string { return order }

// Text returns the file of a shipped scenario, and whether it exists.
func Text(name string) ([]byte, bool) {
	b, err := shipped.ReadFile("shipped/" + name + ".yaml")
	return b, err == nil
}

// Load reads a shipped scenario by name.
func Load(name string) (*Scenario, error) {
	text, ok := Text(name)
	if !ok {
		return nil, fmt.Errorf("no scenario is called %q: there are %s, or name a file", name, strings.Join(order, ", "))
	}
	return Parse(name+".yaml", text)
}
