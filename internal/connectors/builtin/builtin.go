// Package builtin lists the types of connectors that the program includes. It has no state.
package builtin

import "rollcall/internal/connectors"

// Types are the values that the setting "type" of a connector can have.
var Types = []connectors.Type{
	// Keep the types in the order of docs/connectors.md.
}
