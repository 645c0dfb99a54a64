package sim

// This file has what does not compile with release 1.0.0. testdata/f91806e8.patch brings a replacement.

import (
	"rollcall/internal/replicated/restores"
	"rollcall/messages"
)

func rowsOfRestore() []*messages.Row { return []*messages.Row{restores.NewRow()} }
