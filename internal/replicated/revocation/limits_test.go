package revocation

import (
	"errors"
	"testing"

	"rollcall/internal/replicated/replicatedtest"
	"rollcall/messages"
)

// limitRows has a test that exceeds each limit of the same name in docs/limits.md.
var limitRows = map[string]func(*testing.T){
	"revocations": func(t *testing.T) {
		v := load(t, replicatedtest.Lone(t), nil)
		fill(t, v, 9_999)
		for _, step := range []struct {
			name, mri string
			lifted    bool
			want      error
		}{
			{"the last that fits", "8:last", false, nil},
			{"one too many", "8:extra", false, messages.ErrBadRequest},
			{"a replacement", "8:last", false, nil},
			{"a lifting", "8:last", true, nil},
			{"one in the freed place", "8:extra", false, nil},
		} {
			r := &messages.Revocation{Tenant: home[:], Mri: step.mri, Lifted: step.lifted}
			if err := v.Write(t.Context(), r, false); !errors.Is(err, step.want) {
				t.Fatalf("%s: got %v, want %v", step.name, err, step.want)
			}
		}
	},
}

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	for name, cross := range limitRows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cross(t)
		})
	}
}
