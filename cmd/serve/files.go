package serve

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"rollcall/saved"
)

const maxText = 1 << 20

// pipes holds what was read of pipes, by path. A shell's <(command) gives its text once, and files are
// read again and again.
var pipes sync.Map

// readText reads a file that a person or a program has saved.
func readText(path string) ([]byte, error) {
	if text, ok := pipes.Load(path); ok {
		return text.([]byte), nil
	}
	f, err := os.Open(path)
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w: let this user (id %d) read the file and enter its directory", err, os.Getuid())
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	text, err := io.ReadAll(io.LimitReader(f, maxText+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxText {
		return nil, fmt.Errorf("%s is larger than 1 MiB", path)
	}
	if text, err = saved.Text(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if info, err := f.Stat(); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		pipes.Store(path, text)
	}
	return text, nil
}
