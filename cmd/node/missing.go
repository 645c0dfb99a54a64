package main

import (
	"fmt"
	"io"

	"rollcall/gateway"
)

// printMissing names the nodes whose part is not in an answer.
func printMissing(w io.Writer, missing []gateway.MissingNode) {
	for _, m := range missing {
		_, _ = fmt.Fprintf(w, "without node %s: %s\n", memberLabel(m.Name, m.ID), plain(m.Reason)) // as the answer before it
	}
}
