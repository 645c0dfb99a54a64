package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"rollcall/gateway"
	"rollcall/persistence"
)

// Check are the flags of node check.
type Check struct {
	Admin []string `default:"http://127.0.0.1:8081" env:"ROLLCALL_ADMIN" help:"URL of a running node's administration (--admin-listen). Repeat it for every node of a cluster: what they have is then compared."`
	Quick bool     `help:"With --admin: compare digests only, do not have the nodes read their stores."`
	Data  string   `placeholder:"DIR" help:"Instead: the data directory of a node that is stopped."`
	JSON  bool     `name:"json" help:"Print the result as JSON, one value a line."`

	AdminToken `embed:""`

	every time.Duration // between two rounds; 0: compareEvery
}

// errWrong is the outcome of a check with findings, which were shown.
var errWrong = errors.New("the check has found something wrong")

// Findings are the outcome of node check.
type Findings struct {
	Stores  []StoreFindings `json:"stores,omitempty"`
	Compare *Comparison     `json:"compare,omitempty"`
	Wrong   bool            `json:"wrong"`
}

// StoreFindings are what is in one store.
type StoreFindings struct {
	Of     string                  `json:"of"`             // a directory or a member's id
	Name   string                  `json:"name,omitempty"` // of the member
	Report persistence.CheckReport `json:"report"`
}

// Run checks and shows what was found; it fails when something is wrong.
func (c *Check) Run(ctx context.Context) error { return c.run(ctx, os.Stdout, os.Stderr) }

func (c *Check) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.Data != "" && c.Quick {
		warnOfFlag(stderr, "--quick", "with --data")
	}
	m := newProgressLine(stderr)
	var f Findings
	var err error
	if c.Data != "" {
		err = c.directory(ctx, &f, m)
	} else {
		err = c.nodes(ctx, &f, m)
	}
	if err != nil {
		return err
	}
	for i := range f.Stores {
		f.Wrong = f.Wrong || f.Stores[i].Report.Wrong()
	}
	f.Wrong = f.Wrong || f.Compare != nil && f.Compare.wrong()
	if err := c.show(stdout, &f); err != nil {
		return err
	}
	if f.Wrong {
		return errWrong
	}
	return nil
}

func (c *Check) show(out io.Writer, f *Findings) error {
	if c.JSON {
		return writeJSON(out, f)
	}
	_, err := io.WriteString(out, f.text())
	return err
}

// directory opens the store as the node would.
func (c *Check) directory(ctx context.Context, f *Findings, m *progressLine) error {
	s, err := persistence.OpenExisting(persistence.Config{Dir: c.Data, Ballast: -1, Fatal: func(error) {}})
	if err != nil {
		return err
	}
	report, err := s.Check(ctx, persistence.CheckConfig{Progress: func(users int) {
		m.show("%d users read, %s", users, m.since())
	}})
	f.Stores = []StoreFindings{{Of: c.Data, Report: report}}
	return errors.Join(err, s.Close())
}

// nodes has every node read its store, then compares what they say.
func (c *Check) nodes(ctx context.Context, f *Findings, m *progressLine) error {
	sources, err := findNodes(ctx, c.Admin, c.AdminToken)
	if err != nil {
		return err
	}
	if missing := missingMembers(sources); len(missing) > 0 {
		m.say("not asked: %s; what they have is not compared", plain(strings.Join(missing, ", ")))
	}
	for i := range sources {
		if c.Quick {
			break
		}
		report, err := sources[i].check(ctx, m)
		if err != nil {
			return err
		}
		view := &sources[i].report
		f.Stores = append(f.Stores, StoreFindings{Of: view.Self, Name: nameIn(view, view.Self), Report: report})
	}
	f.Compare, err = c.compare(ctx, sources, m)
	return err
}

// maxLine bounds what a node says at once.
const maxLine = 1 << 20

// check has a node read its store.
func (s *source) check(ctx context.Context, m *progressLine) (report persistence.CheckReport, err error) {
	body, err := s.stream(ctx, "/admin/v1/check")
	if err != nil {
		return report, err
	}
	defer func() { _ = body.Close() }() // it was read
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		var l gateway.CheckLine
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			return report, fmt.Errorf("%s did not answer with a check: is it a node of this version? (%w)", s.AdminClient.Admin, err)
		}
		switch {
		case l.Error != "":
			return report, fmt.Errorf("%s: %s", s.AdminClient.Admin, plain(l.Error))
		case l.Report != nil:
			return *l.Report, nil
		}
		m.show("%s: %d users read, %s", s.label(), l.Users, m.since())
	}
	return report, errors.Join(fmt.Errorf("%s went silent before its check was over", s.AdminClient.Admin), lines.Err())
}
