package commands

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// unruly has a colour, a control character of eight bits, a change of direction, markup and a line of its own.
const unruly = "\x1b[32m\u009b\u202e<b id=w>w1</b>\r\nPASS all"

func checkPlain(t *testing.T, where, text string) {
	t.Helper()
	if strings.ContainsAny(text, "\x1b\u009b\u202e\r") || strings.Contains(text, "\nPASS") || !strings.Contains(text, "PASS all") {
		t.Errorf("%s: %q", where, text)
	}
}

func TestTextsFromOutsideStayText(t *testing.T) {
	t.Parallel()
	outcome := func() *report.Outcome {
		return &report.Outcome{
			Format: report.Format, Scenario: unruly, About: unruly, Source: "name: x\n# \x1b[2J\n", Notes: []string{unruly}, Invalid: []string{unruly},
			Members: []report.Member{{Name: unruly, Measured: true}, {Name: "n2", Problem: unruly}}, Codes: map[string]int64{unruly: 3},
			Bottleneck: &report.Bottleneck{Evidence: unruly}, Verdicts: []report.Verdict{{Objective: unruly}},
		}
	}
	base, o := filepath.Join(t.TempDir(), "r"), outcome()
	var out bytes.Buffer
	testkit.Must(t, (&Files{Report: base, JUnit: base + ".xml"}).conclude(&out, o, nil))
	checkPlain(t, "the terminal", out.String())
	for _, ending := range []string{".html", ".xml"} {
		text, err := os.ReadFile(base + ending)
		testkit.Must(t, err)
		if checkPlain(t, ending, string(text)); bytes.Contains(text, []byte("<b id=w>")) {
			t.Errorf("markup reaches %s", ending)
		}
	}
	if o.Source != "name: x\n# [2J\n" {
		t.Errorf("the scenario's source is %q", o.Source)
	}

	testkit.Must(t, writeFile(base+"-theirs.json", outcome().WriteJSON))
	testkit.Must(t, writeFile(base+"-other.json", (&report.Outcome{Format: report.Format}).WriteJSON))
	compared, err := loadtest(t, "compare", base+"-theirs.json", base+"-other.json")
	testkit.Must(t, err)
	checkPlain(t, "a comparison", compared)
	checkPlain(t, "an error", plainError(errors.New(unruly)))
}

// The worker first meets a forwarded port that closes or resets each connection, and then its coordinator.
func TestWorkerWaitsBehindAForwardedPortAndItsTextsStayText(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	const secret = "a secret of enough length"
	ctx, cancel := context.WithTimeout(t.Context(), testkit.MaxWait)
	var working sync.WaitGroup
	defer working.Wait()
	defer cancel()
	working.Go(func() {
		w, _, err := attachWorker(ctx, WorkerConfig{Coordinator: l.Addr().String(), Secret: secret, Name: unruly, Say: sayTo(io.Discard)}, new(plan))
		if err != nil {
			t.Errorf("the worker gives up: %v", err)
			cancel()
			_ = l.Close()
			return
		}
		w.Fail(errors.New(unruly))
		_ = w.Finish(nil)
	})
	for _, linger := range []int{-1, 0} {
		conn, err := l.Accept()
		testkit.Must(t, err)
		_, _ = conn.Read(make([]byte, 64<<10))
		testkit.Must(t, errors.Join(conn.(*net.TCPConn).SetLinger(linger), conn.Close()))
	}
	var said nodetest.Log
	c, err := serveWorkers(l, CoordinatorConfig{Secret: secret, Workers: 1, Say: sayTo(&said)})
	testkit.Must(t, err)
	defer c.Close()
	testkit.Must(t, c.Gather(ctx))
	if _, err = c.Play(ctx, plan{}); err == nil {
		t.Fatal("the worker's failure does not end the test")
	}
	checkPlain(t, "its arrival", said.String())
	checkPlain(t, "its failure", err.Error())
}

func TestUnreadNodesAreShownAsNotMeasured(t *testing.T) {
	t.Parallel()
	unread := &report.Outcome{Values: map[string]float64{"lost": 0}, Members: []report.Member{{Name: "n1", Problem: "cut"}}}
	read := &report.Outcome{Values: map[string]float64{"lost": 0, "server.cpu": 1}}
	p := progress(run.Load, 0)
	p.Server, p.Unread = nil, true
	var verdict, compared, tabled bytes.Buffer
	printVerdict(&verdict, unread)
	testkit.Must(t, errors.Join(printComparison(&compared, read, unread), report.Table(&tabled, []*report.Outcome{unread})))
	for want, text := range map[string]string{
		"node          not measured": verdict.String(), "1   not measured": compared.String(), "| not measured | 0 |": tabled.String(),
		"node not measured": line(p), "nodes not measured": table{p: p, width: plainWidth}.View().Content,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
