package use

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"rollcall/client"
	"rollcall/cmd/cli"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// Watch holds the flags of the watch command.
type Watch struct {
	Access    `embed:""`
	Plain     bool     `help:"Print lines instead of a table, as when the output is not a terminal."`
	JSON      bool     `name:"json" help:"Speak the JSON subprotocol instead of protobuf. For JSON output see --json-lines."`
	JSONLines bool     `name:"json-lines" help:"Print the result as JSON, one value per line."`
	Users     []string `arg:"" help:"Users to watch, each by a GUID, an id, a mail address or the name in the user's tokens. Put <tenant>/ in front for another tenant."`
}

// Run prints the users' presence changes until it is interrupted.
func (w *Watch) Run(ctx context.Context, out io.Writer, stderr cli.Stderr) error {
	if w.Token != "" && w.User != "" {
		cli.Line(stderr, "! --user is ignored: the token of --token or ROLLCALL_TOKEN decides who watches.")
	}
	if w.JSON && !w.JSONLines {
		cli.UnusedFlag(stderr, "--json", "on the output of watch, only on its connection: use --json-lines")
	}
	if w.Users = parse.List(w.Users...); len(w.Users) == 0 {
		return errors.New("name at least one user")
	}
	cfg, err := w.config()
	if err == nil {
		w.named, err = w.lookUp(ctx, w.Users...)
	}
	if err != nil {
		return err
	}
	if f, ok := out.(*os.File); !ok || w.Plain || w.JSONLines || !cli.IsTerminal(f) {
		return w.lines(ctx, cfg, out, stderr)
	}
	return w.table(ctx, cfg)
}

func (w *Watch) config() (client.Config, error) {
	cfg, err := w.Access.config()
	if w.JSON {
		cfg.Encoding = client.JSON
	}
	return cfg, err
}

// people returns the IDs of the users to watch, and their labels by ID.
func (w *Watch) people() (ids []string, labels map[string]string) {
	labels = map[string]string{}
	for _, u := range w.Users {
		p := w.person(u)
		ids = append(ids, p.id)
		labels[p.id] = p.label
	}
	return ids, labels
}

// open connects to a node and starts watching ids.
func (w *Watch) open(ctx context.Context, cfg client.Config, ids []string) (*client.Client, error) {
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, advice(err, w.node())
	}
	if err := c.Watch(ctx, ids...); err != nil {
		return nil, errors.Join(advice(err, w.node()), leave(c))
	}
	return c, nil
}

// leaveWithin is the timeout for signing out. Without a sign-out, the node keeps the endpoint for a while.
const leaveWithin = 2 * time.Second

func leave(c *client.Client) error {
	if s := c.State(); s.Status != client.Connected {
		return c.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	return c.SignOut(ctx)
}

// lines writes each presence change to out, and changes of the connection's state to problems.
func (w *Watch) lines(ctx context.Context, cfg client.Config, out, problems io.Writer) error {
	ids, labels := w.people()
	cfg.OnState = func(s client.State) {
		text := ""
		switch {
		case s.Status == client.Waiting:
			text = fmt.Sprintf("%s not connected: %v\n", clock(s.Since), s.Err)
		case s.Status == client.Connected:
			text = clock(s.Since) + " connected to " + cli.Plain(s.Server) + "\n"
		}
		_, _ = io.WriteString(problems, text) // status messages are best effort
	}
	c, err := w.open(ctx, cfg, ids)
	if err != nil {
		return err
	}
	for {
		select {
		case p, ok := <-c.Changes():
			if !ok {
				return errors.Join(c.State().Err, c.Close())
			}
			if err := cli.Result(out, w.JSONLines, newChange(p, labels), line(p, labels)); err != nil {
				return errors.Join(err, leave(c))
			}
		case <-ctx.Done():
			return leave(c)
		}
	}
}

// change is a line of watch --json-lines.
type change struct {
	Received     time.Time       `json:"received"`
	User         string          `json:"user"`
	Label        string          `json:"label"` // the user as written on the command line
	Availability string          `json:"availability"`
	Activity     string          `json:"activity"`
	Version      string          `json:"version"`
	Note         string          `json:"note,omitempty"`
	NoteData     json.RawMessage `json:"noteData,omitempty"`
}

func newChange(p client.Presence, labels map[string]string) change {
	c := change{
		Received: p.Received.UTC(), User: p.User, Label: label(p.User, labels),
		Availability: p.Availability.String(), Activity: p.Activity.String(), Version: p.Version.String(),
	}
	if p.Note != nil {
		c.Note, c.NoteData = p.Note.Text, json.RawMessage(p.Note.Data)
	}
	return c
}

func line(p client.Presence, labels map[string]string) string {
	return fmt.Sprintf("%s %s %s %s", clock(p.Received), label(p.User, labels), state(p.Availability, p.Activity), p.Version)
}

func label(user string, labels map[string]string) string {
	if l, ok := labels[user]; ok {
		return l
	}
	for id, l := range labels { // the user may have been given in another form, so compare the GUIDs
		if len(id) >= guidLen && len(user) >= guidLen && strings.EqualFold(id[len(id)-guidLen:], user[len(user)-guidLen:]) {
			return l
		}
	}
	return user
}

const guidLen = 36

func clock(t time.Time) string { return t.Local().Format("15:04:05.000") }

// table shows the users in a live table until q is pressed.
func (w *Watch) table(ctx context.Context, cfg client.Config) error {
	ids, labels := w.people()
	v := newView(w.node(), ids, labels)
	p := tea.NewProgram(v, tea.WithContext(ctx))
	cfg.OnChange = func(c client.Presence) { p.Send(c) }
	cfg.OnState = func(s client.State) { p.Send(s) }
	c, err := client.New(cfg)
	if err != nil {
		return err
	}
	watched := make(chan struct{})
	watching, stop := context.WithCancel(ctx)
	go func() { // this goroutine ends when stop is called below
		defer close(watched)
		if err := c.Watch(watching, ids...); err != nil && watching.Err() == nil {
			p.Send(failedMsg{advice(err, w.node())})
		}
	}()
	last, err := p.Run()
	stop()
	<-watched
	if errors.Is(err, tea.ErrProgramKilled) || errors.Is(err, context.Canceled) {
		err = nil // interrupted
	}
	if v, ok := last.(view); ok && v.err != nil {
		err = v.err
	}
	return errors.Join(err, leave(c))
}

// view is the tea.Model of the watch table. It has one row per user, in command-line order.
type view struct {
	server string
	rows   []row
	labels map[string]string
	conn   client.State
	now    time.Time
	width  int
	colour bool
	err    error // the error that ended the view
}

// row is one user in the table. latency is the time from the node's commit of the last change to its arrival here, or 0
// if unknown. It includes any skew between the two clocks.
type row struct {
	label   string
	known   bool
	p       client.Presence
	latency time.Duration
}

type (
	tickMsg   time.Time           // sent every second
	failedMsg struct{ err error } // a fatal error
)

const plainWidth = 80

func newView(server string, ids []string, labels map[string]string) view {
	v := view{
		server: server, labels: labels, width: plainWidth, now: time.Now(),
		colour: os.Getenv("NO_COLOR") == "",
	}
	for _, id := range ids {
		v.rows = append(v.rows, row{label: labels[id]})
	}
	return v
}

// Init implements tea.Model. It starts the clock.
func (v view) Init() tea.Cmd { return tick() }

func tick() tea.Cmd {
	return tea.Tick(time.Second, func(t time.Time) tea.Msg { return tickMsg(t) })
}

// Update implements tea.Model.
func (v view) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch m := msg.(type) {
	case tea.KeyPressMsg:
		switch m.String() {
		case "q", "esc", "ctrl+c":
			return v, tea.Quit
		}
	case tea.WindowSizeMsg:
		v.width = m.Width
	case tickMsg:
		v.now = time.Time(m)
		return v, tick()
	case client.Presence:
		return v.changed(m), nil
	case client.State:
		v.conn = m
		if m.Server != "" {
			v.server = cli.Plain(m.Server)
		}
		if m.Status == client.Ended && m.Err != nil {
			v.err = m.Err
			return v, tea.Quit
		}
	case failedMsg:
		v.err = m.err
		return v, tea.Quit
	}
	return v, nil
}

// live is the largest latency that is shown. An older change was probably missed while disconnected.
const live = 10 * time.Second

func (v view) changed(p client.Presence) view {
	v.rows = append([]row(nil), v.rows...)
	name := label(p.User, v.labels)
	for i := range v.rows {
		r := &v.rows[i]
		if r.label != name {
			continue
		}
		took := p.Received.Sub(changedAt(p))
		r.latency = 0
		if r.known && took >= 0 && took < live {
			r.latency = max(took, time.Millisecond)
		}
		r.p, r.known = p, true
	}
	return v
}

// changedAt returns the time at which the node committed p, which is encoded in its version.
func changedAt(p client.Presence) time.Time { return time.UnixMilli(p.Version.Millis()) }

// View implements tea.Model.
func (v view) View() tea.View {
	var b strings.Builder
	b.WriteString(v.cut("Rollcall  "+v.server+"  "+v.connection()) + "\n\n")
	table := [][]string{{"NAME", "AVAILABILITY", "ACTIVITY", "NOTE", "DEVICE", "AGE", "LATENCY", "VERSION"}}
	for _, r := range v.rows {
		table = append(table, r.cells(v.now))
	}
	widths := columns(table, v.width)
	for i, cells := range table {
		var line strings.Builder
		for j, cell := range cells {
			text := fit(cell, widths[j])
			if i > 0 && j == 1 && v.colour {
				text = paint(v.rows[i-1], text)
			}
			line.WriteString(text + "  ")
		}
		b.WriteString(v.cut(strings.TrimRight(line.String(), " ")) + "\n")
	}
	b.WriteString("\n" + v.cut("q quits") + "\n")
	return tea.View{Content: b.String(), AltScreen: true}
}

func (v view) cut(s string) string { return ansi.Truncate(s, v.width, "…") }

func (v view) connection() string {
	s := v.conn
	switch s.Status {
	case client.Connected:
		return "● connected since " + s.Since.Local().Format("15:04:05")
	case client.Waiting:
		return fmt.Sprintf("○ not connected, next try in %d s: %s",
			max(int(s.Retry.Sub(v.now).Round(time.Second)/time.Second), 0), cli.Plain(s.Err.Error()))
	}
	return "○ " + s.Status.String()
}

func (r row) cells(now time.Time) []string {
	if !r.known {
		return []string{r.label, "…", "", "", "", "", "", ""}
	}
	p := r.p
	c := []string{r.label, "● " + p.Availability.String(), p.Activity.String(), "", "", "", "", p.Version.String()}
	if p.Note != nil {
		c[3] = cli.Plain(p.Note.Text)
	}
	if p.Device != presence.DeviceUnknown {
		c[4] = p.Device.String()
	}
	if p.Version.Millis() > 0 { // 0 means that the user has never published
		c[5] = cli.Age(now.Sub(changedAt(p)))
	}
	if r.latency > 0 {
		c[6] = fmt.Sprintf("%d ms", r.latency.Milliseconds())
	}
	return c
}

const noteColumn, leastNote = 3, 8

// columns returns each column's width, that of its widest cell. If the table is too wide for the screen, it narrows the
// note column.
func columns(table [][]string, screen int) []int {
	widths := make([]int, len(table[0]))
	total := 0
	for j := range widths {
		for _, cells := range table {
			widths[j] = max(widths[j], ansi.StringWidth(cells[j]))
		}
		total += widths[j] + 2
	}
	if over := total - screen; over > 0 {
		widths[noteColumn] = max(widths[noteColumn]-over, min(widths[noteColumn], leastNote))
	}
	return widths
}

func fit(s string, width int) string {
	s = ansi.Truncate(s, width, "…")
	return s + strings.Repeat(" ", max(width-ansi.StringWidth(s), 0))
}

// paint colours text by the row's availability, with ANSI escape codes.
func paint(r row, text string) string {
	const green, red, yellow, grey = "32", "31", "33", "90"
	colour := grey
	if r.known {
		switch r.p.Availability {
		case presence.Available, presence.AvailableIdle:
			colour = green
		case presence.Busy, presence.BusyIdle, presence.DoNotDisturb:
			colour = red
		case presence.Away, presence.BeRightBack:
			colour = yellow
		}
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}
