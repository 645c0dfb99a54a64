//go:build !windows

package display

import "os"

func enableEscapeCodes(*os.File) {}
