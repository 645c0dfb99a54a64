package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"rollcall/gateway"
)

// AdminClient is how an operator's tools reach a node.
type AdminClient struct {
	Admin      string `default:"http://127.0.0.1:8081" env:"ROLLCALL_ADMIN" help:"URL of the node's administration (--admin-listen)."`
	AdminToken `embed:""`
}

const (
	adminTime = 10 * time.Second
	maxAnswer = 8 << 20
)

// ask makes a request of the administration and returns the body of the answer.
func (o *AdminClient) ask(ctx context.Context, method, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTime)
	defer cancel()
	answer, err := o.open(ctx, method, path, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Close() }() // it was read
	body, err := io.ReadAll(io.LimitReader(answer, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("answer of %s: %w", o.Admin, err)
	}
	return body, nil
}

// refused words an answer that is not the one asked for.
func refused(admin, path string, status int, body []byte) error {
	var answer struct {
		Error struct{ Code, Message string }
	}
	if json.Unmarshal(body, &answer) != nil || answer.Error.Code == "" || answer.Error.Code == "not_found" {
		path, _, _ = strings.Cut(path, "?")
		return fmt.Errorf("%s has no %s (status %d): is it a node's --admin-listen, not its public address, and the node of this version?", admin, path, status)
	}
	return fmt.Errorf("%s: %s: %s", admin, answer.Error.Code, strings.ReplaceAll(plainLines(answer.Error.Message), "\n", "\n  "))
}

// ClusterView are the flags of what shows the cluster.
type ClusterView struct {
	AdminClient `embed:""`
	JSON        bool `name:"json" help:"Print the result as JSON, one value a line."`
	Watch       bool `help:"Again every second: redrawn in a terminal, elsewhere lines when they change."`

	every time.Duration // with Watch; 0: a second
}

const watchEvery = time.Second

// drawing writes a report; with the present time it shows ages, else times.
type drawing func(out io.Writer, r *gateway.ClusterReport, now time.Time)

// show draws what the node says, once or until the context ends. A node that
// has answered and does not any more may come back.
func (e *ClusterView) show(ctx context.Context, out io.Writer, query string, draw drawing) error {
	return e.repeat(ctx, out, func(now time.Time) (string, error) { return e.render(ctx, query, draw, now) })
}

func (e *ClusterView) repeat(ctx context.Context, out io.Writer, render func(now time.Time) (string, error)) error {
	f, ok := out.(*os.File)
	screen := e.Watch && !e.JSON && ok && terminal(f)
	last := ""
	tick := time.NewTicker(cmp.Or(e.every, watchEvery))
	defer tick.Stop()
	for {
		now := time.Now()
		if e.Watch && !screen {
			now = time.Time{} // what is the same shall look the same
		}
		text, err := render(now)
		if ctx.Err() != nil {
			return nil // interrupted
		}
		if err != nil {
			if !e.Watch || last == "" {
				return err
			}
			text = err.Error() + "\n"
		}
		if err := redraw(out, text, &last, screen); err != nil || !e.Watch {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (e *ClusterView) render(ctx context.Context, query string, draw drawing, now time.Time) (string, error) {
	body, err := e.ask(ctx, http.MethodGet, "/admin/v1/cluster"+query)
	if err != nil {
		return "", err
	}
	if e.JSON {
		return jsonLine(body)
	}
	var r gateway.ClusterReport
	if err := json.Unmarshal(body, &r); err != nil || r.Self == "" {
		return "", errors.Join(fmt.Errorf("%s did not answer with a cluster: is it a node of this version?", e.Admin), err)
	}
	var b strings.Builder
	draw(&b, &r, now)
	return b.String(), nil
}

// redraw writes over what is on the screen, or, where there is none, writes what
// is not what it was.
func redraw(out io.Writer, text string, last *string, screen bool) error {
	same := text == *last
	*last = text
	switch {
	case screen:
		const home, toEndOfLine, toEnd = "\x1b[H", "\x1b[K", "\x1b[J"
		clear := home + strings.ReplaceAll(text, "\n", toEndOfLine+"\n") + toEnd
		_, err := io.WriteString(out, clear)
		return err
	case same:
		return nil
	}
	_, err := io.WriteString(out, text)
	return err
}
