package settings

import (
	"slices"
	"strings"

	"rollcall/internal/spelling"
)

// normal is a name as flags spell it.
func normal(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "_", "-"))
}

// nearest is the known name that a slip or two make into this one, or "".
func nearest(name string, known []string) (best string) {
	least := min(len(name)/3, 2) + 1
	for _, k := range known {
		if len(name) > len(k)+least {
			continue
		}
		if d := spelling.Distance(name, k); d < least {
			best, least = k, d
		}
	}
	return best
}

// respelled is the known name that other servers would spell as this one, or "".
func respelled(name string, known []string) string {
	name = strings.TrimPrefix(name, "no-")
	for _, ending := range [][2]string{{"", ""}, {"-dir", ""}, {"-file", ""}, {"-path", ""}, {"-url", ""}, {"-name", ""}, {"-id", ""}, {"ies", "y"}} {
		if stem, ok := strings.CutSuffix(name, ending[0]); ok && slices.Contains(known, stem+ending[1]) {
			return stem + ending[1]
		}
	}
	return ""
}

// contained is the longest known name that this one has among its words, or "". Short names such as
// data and log do not count: other programs' variables have them too.
func contained(name string, known []string) (best string) {
	const shortest = 6
	for _, k := range known {
		if len(k) >= max(shortest, len(best)+1) && strings.Contains("-"+name+"-", "-"+k+"-") {
			best = k
		}
	}
	return best
}
