package user_test

import (
	"testing"

	"rollcall/actors/internal/actortest"
)

func TestMain(m *testing.M) { actortest.Main(m) }
