package handoff

import (
	"errors"
	"log/slog"
	"testing"

	"rollcall/actors/internal/env"
	"rollcall/panics"
	"rollcall/presence"
)

func TestPanicDuringAMoveFailsOnlyThatUser(t *testing.T) {
	counted := 0
	h := Mover{Env: &env.Env{Panics: panics.New(slog.New(slog.DiscardHandler), func() { counted++ }, nil)}}
	if _, err := h.move(t.Context(), presence.UserID{MRI: "8:alice"}, nil); !errors.Is(err, errHandoffPanicked) || counted != 1 {
		t.Errorf("moving a nil state returned %v and counted %d panics, want errHandoffPanicked and 1", err, counted)
	}
}
