package serve

import (
	"fmt"
	"os"
	"strings"

	"rollcall/cluster/gossip"
)

// name is --name, else the host's.
func (s *Flags) name() string {
	if s.Name != "" {
		return s.Name
	}
	host, _ := os.Hostname() // without one the member is known by its id
	return hostName(host)
}

// hostName makes a member's name of any host's, so that none keeps a node from starting.
func hostName(host string) string {
	host = strings.Map(func(r rune) rune {
		if gossip.ValidName(string(r)) {
			return r
		}
		return '-'
	}, host)
	return host[:min(len(host), gossip.MaxName)]
}

func (s *Flags) checkName() error {
	if s.Name != "" && !gossip.ValidName(s.Name) {
		return fmt.Errorf("--name %.80q: use up to %d of a-z A-Z 0-9 . - _", s.Name, gossip.MaxName)
	}
	return nil
}
