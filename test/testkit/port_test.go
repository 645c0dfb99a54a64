package testkit

import "testing"

func TestNoPortIsGivenTwice(t *testing.T) {
	given := map[int]bool{}
	for range portCount / 5 {
		port := FreePort(t)
		if given[port] {
			t.Fatalf("port %d was given again after %d others", port, len(given))
		}
		given[port] = true
	}
}
