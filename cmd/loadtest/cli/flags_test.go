package cli

import (
	"testing"

	"rollcall/cmd/flagtest"
)

func TestReleasesKeepTheirFlags(t *testing.T) { flagtest.Kept(t, new(commands)) }
