package target

import (
	"slices"
	"strconv"
	"testing"
)

// A client that a node refuses for its limit stays away for up to 30 s, which the test would count as lost changes.
func TestANodeHasRoomForOldAndNewSocketsOfAStorm(t *testing.T) {
	c := Config{Command: []string{"rollcall"}, Sockets: 5000}
	args := c.arguments(new(Node))
	for _, flag := range []string{"--max-sockets", "--max-sockets-per-address"} {
		if most, _ := strconv.Atoi(args[slices.Index(args, flag)+1]); most < 2*c.Sockets {
			t.Errorf("%s is %d for %d sockets", flag, most, c.Sockets)
		}
	}
}
