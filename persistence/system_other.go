//go:build !linux

package persistence

import (
	"errors"
	"os"
)

func fallocate(*os.File, int64) error { return errors.ErrUnsupported }

func syncfs(*os.File) error { return errors.ErrUnsupported }

func syncData(*os.File) error { return errors.ErrUnsupported }
