package history

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

const (
	// formatFile holds the format version of the folder, in decimal. A folder without a version has format 1.
	formatFile    = "format"
	formatVersion = 1
)

// checkFormat fails for the folder of a later release. Its records would look damaged, and Compact would delete them.
func (l *Log) checkFormat() error {
	if l.marked.Load() {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(l.dir, formatFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	version, _ := strconv.Atoi(string(bytes.TrimSpace(text))) // 0 if the file is missing, or a power cut has emptied it
	if version > formatVersion {
		return fmt.Errorf("history: %s has format %d, and this release knows only %d; run a later release, or delete that folder",
			l.dir, version, formatVersion)
	}
	if version == formatVersion {
		l.marked.Store(true)
	}
	return nil
}

// markFormat creates the folder and its format file if they are missing. Call it before every write.
func (l *Log) markFormat() error {
	if err := l.checkFormat(); err != nil || l.marked.Load() {
		return err
	}
	_, err := l.write(filepath.Join(l.dir, formatFile), os.O_TRUNC, fmt.Appendln(nil, formatVersion), nil)
	if err == nil {
		l.marked.Store(true)
	}
	return err
}
