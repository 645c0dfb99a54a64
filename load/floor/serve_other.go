//go:build !linux

package floor

import (
	"context"
	"errors"
)

// Serve returns an error: the floor server needs Linux.
func Serve(context.Context, string, string) error { return errors.New("the floor runs on Linux only") }
