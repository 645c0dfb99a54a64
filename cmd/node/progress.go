package main

import (
	"fmt"
	"io"
	"os"
	"time"
)

// progressLine says how far long work is: in a terminal on one line that changes,
// elsewhere a line every now and then.
type progressLine struct {
	out     io.Writer
	screen  bool
	began   time.Time
	shownAt time.Time
}

const (
	progressOnScreen = 200 * time.Millisecond
	progressInLog    = 5 * time.Second
)

func newProgressLine(out io.Writer) *progressLine {
	f, ok := out.(*os.File)
	now := time.Now()
	return &progressLine{out: out, screen: ok && terminal(f), began: now, shownAt: now}
}

// show is cheap while it is not time to say something.
func (m *progressLine) show(format string, args ...any) {
	every := progressInLog
	if m.screen {
		every = progressOnScreen
	}
	if now := time.Now(); now.Sub(m.shownAt) >= every {
		m.shownAt = now
		m.write(fmt.Sprintf(format, args...), m.screen)
	}
}

// say writes a line that stays.
func (m *progressLine) say(format string, args ...any) { m.write(fmt.Sprintf(format, args...), false) }

func (m *progressLine) write(text string, passing bool) {
	const again, toEndOfLine = "\r", "\x1b[K"
	if m.screen {
		text = again + text + toEndOfLine
	}
	if !passing {
		text += "\n"
	}
	_, _ = io.WriteString(m.out, text) // remarks; the work is what counts
}

// since is the time that the work has taken.
func (m *progressLine) since() string { return fmt.Sprintf("%.1f s", time.Since(m.began).Seconds()) }

// size is a number of bytes in its largest unit.
func size(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	v, i := float64(n), 0
	for ; v >= 1024 && i < len(units)-1; i++ {
		v /= 1024
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[i])
}

func terminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}
