package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"rollcall/test/nodetest"
)

// command is a line to a driver. README.md describes the fields.
type command struct {
	Do           string   `json:"do"`
	Servers      []string `json:"servers,omitzero"`
	TokenURL     string   `json:"tokenUrl,omitzero"`
	Endpoint     string   `json:"endpoint,omitzero"`
	Device       string   `json:"device,omitzero"`
	Availability string   `json:"availability,omitzero"`
	Activity     string   `json:"activity,omitzero"`
	Users        []string `json:"users,omitzero"`
	Seconds      int      `json:"seconds,omitzero"`
	On           *bool    `json:"on,omitzero"`
	Room         string   `json:"room,omitzero"`
}

// event is a line from a driver.
type event struct {
	Can                          *[]string
	User, Availability, Activity string
	Connected                    *bool
	Room                         string
	Members                      []string
	Ended                        *string
}

// screen is what the app would show, according to the driver's lines.
type screen struct {
	started   bool
	can       []string
	states    map[string]string   // by user, in the form of state.String
	rooms     map[string][]string // the sorted members
	connected bool
	losses    int // how often connected has turned false
	ended     bool
	nonsense  string // the first line that was not understood
}

// driver is the process of the client under test.
type driver struct {
	*nodetest.Process
	input *os.File
	log   *timeline

	mu     sync.Mutex
	screen screen
}

func startDriver(argv []string, log *timeline) (*driver, error) {
	d := &driver{log: log, screen: screen{states: map[string]string{}, rooms: map[string][]string{}}}
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = stdin.Close() }() // the child has its own descriptor
	d.input = input
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1", "NO_PROXY=127.0.0.1")
	cmd.Stdin = stdin
	cmd.Stdout = &lines{each: d.read}
	cmd.Stderr = &lines{each: func(line []byte) { log.add("! %s", line) }}
	cmd.WaitDelay = time.Second // the children of a script may keep its output open
	if d.Process, err = nodetest.StartProcess(cmd, nil); err != nil {
		_ = input.Close() // nothing was written
		return nil, err
	}
	return d, nil
}

func (d *driver) close() {
	_ = d.input.Close()         // the driver may have ended
	_ = d.Wait(2 * time.Second) // how it ends is not judged
	d.Kill()
}

func (d *driver) send(c command) error {
	line, err := json.Marshal(c)
	if err != nil {
		return err
	}
	d.log.add("> %s", line)
	_ = d.input.SetWriteDeadline(time.Now().Add(patience)) // not all systems have deadlines for pipes
	_, err = d.input.Write(append(line, '\n'))
	return err
}

// look calls f with the screen, which f must not keep.
func (d *driver) look(f func(*screen)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(&d.screen)
}

func (d *driver) read(line []byte) {
	d.log.add("< %s", line)
	var e event
	err := json.Unmarshal(line, &e)
	d.look(func(s *screen) {
		if (err != nil || !s.apply(e)) && s.nonsense == "" {
			s.nonsense = string(line)
		}
	})
}

// apply reports whether it knows the event.
func (s *screen) apply(e event) bool {
	switch {
	case e.Can != nil:
		s.started = true
		s.can = *e.Can
	case e.User != "":
		s.states[e.User] = e.Availability + "/" + e.Activity
	case e.Room != "":
		s.rooms[e.Room] = slices.Sorted(slices.Values(e.Members))
	case e.Connected != nil:
		s.setConnected(*e.Connected)
	case e.Ended != nil:
		s.ended = true
		s.setConnected(false)
	default:
		return false
	}
	return true
}

func (s *screen) setConnected(connected bool) {
	if s.connected && !connected {
		s.losses++
	}
	s.connected = connected
}

// lines is a writer that calls each for every line that is not blank.
type lines struct {
	each func(line []byte)
	rest []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		line, rest, complete := bytes.Cut(l.rest, []byte("\n"))
		if !complete {
			return len(b), nil
		}
		l.rest = rest
		if line = bytes.TrimSpace(line); len(line) > 0 {
			l.each(line)
		}
	}
}

// maxTimeline bounds the lines that are kept of a client that runs wild.
const maxTimeline = 5000

// timeline records what happens in a story.
type timeline struct {
	began time.Time

	mu    sync.Mutex
	lines []string
}

func (t *timeline) add(format string, args ...any) {
	line := fmt.Sprintf("%6.2f  %.200s", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines[max(0, len(t.lines)+1-maxTimeline):], line)
}

func (t *timeline) all() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines)
}
