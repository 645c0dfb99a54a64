package release

import (
	"os"
	"strings"
	"testing"
)

func TestOfMember(t *testing.T) {
	for _, c := range []struct {
		announced string
		protocol  uint32
		want      string
	}{
		{"", 2, "0.1.0"}, {"0.0.20261226002757", 4, "0.2.0"}, {"devel", 8, "0.3.0"},
		{"7.1.0-acme", 8, "7.1.0-acme"}, // an operator's own number
		{"0.3.0+devel", 9, "0.3.0+devel"},
	} {
		if got := OfMember(c.announced, c.protocol); got != c.want {
			t.Errorf("OfMember(%q, %d) = %q, want %q", c.announced, c.protocol, got, c.want)
		}
	}
}

func TestLastIsTheReleaseThatUpgradesAreTestedFrom(t *testing.T) {
	list, err := os.ReadFile("../../../test/clustertest/releases.txt")
	if err != nil || !strings.HasSuffix(string(list), " "+Last+"\n") {
		t.Errorf("%s is not the last number in\n%s%v", Last, list, err)
	}
}
