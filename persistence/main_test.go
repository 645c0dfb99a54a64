package persistence_test

import (
	"testing"

	"rollcall/persistence/internal/storekit"
)

func TestMain(m *testing.M) {
	if crashChild() || filesChild() {
		return
	}
	storekit.Main(m)
}
