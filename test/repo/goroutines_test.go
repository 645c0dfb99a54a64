package repo_test

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"rollcall/test/testkit"
)

// A panic ends the process, unless the function that a goroutine begins with defers one
// of these: logging.Panics's, or what stands for it.
var guards = []string{"One", "All", "caught", "endDrain"}

// guarded are the folders whose goroutines run in nodes and in programs of others.
var guarded = []string{"cmd/serve", "node", "gateway", "actors", "cluster", "persistence", "internal/wheel", "client"}

// unguarded are the functions that start goroutines without a guard, with the reason.
var unguarded = map[string]string{
	"client New":                                 "it calls functions of the program that uses it, whose panics are its own",
	"client link.serve":                          "as New",
	"client link.close":                          "it only cancels",
	"client pool.start":                          "as New",
	"client API.readLines":                       "it only cancels",
	"client tokenSource.fetch":                   "it recovers from a panic of the program's function",
	"client Client.addHandle":                    "as New",
	"client roomEntry.dropKept":                  "it only removes members from a view",
	"cmd/serve Main.closeAfterFailure":           "the node ends already",
	"cluster/secrets exchange":                   "it only closes a connection",
	"cluster/secrets InvitationServer.Serve":     "it only closes a connection",
	"cluster/secrets Ports.Listen":               "it runs in the command join, before there is a node",
	"cmd/serve Signalled":                        "it only waits",
	"gateway/native API.serveLines":              "it only cancels",
	"gateway/wsconn workerPool.start":            "what a peer sends is handled under a guard",
	"gateway/wsconn unmutedConns.push":           "as workerPool.start",
	"gateway/wsconn pollers.start":               "it only queues connections",
	"gateway/wsconn hijackStream":                "it forgets what it reads",
	"persistence/backup restore.compareAndCheck": "it runs in a command, before there is a node",
	"persistence/database DB.shutDown":           "the store is closed: with the node, or by a command",
	"persistence/database verifier.openTables":   "openTable recovers, and the node is not ready yet",
	"node/admin backupSender.find":               "its timers only cancel; the goroutine that reads the store has a guard",
	"node/admin backupTransfer.read":             "it only cancels",
	"gateway/signin renewer.close":               "it only cancels",
	"internal/wheel Wheel.StartBy":               "each Fire has a guard",
}

// start is a place where a goroutine begins.
type start struct {
	folder, in string // the function that it is in
	at         string
	body       ast.Expr
}

func TestGoroutinesOutliveAPanic(t *testing.T) {
	testkit.NoRace(t)
	files, err := sources()
	if err != nil {
		t.Fatal(err)
	}
	functions := map[string][]*ast.FuncDecl{} // by folder and name
	var starts []start
	for _, s := range files {
		if s.test || !under(s.folder, guarded) || s.folder == "actors/actortest" {
			continue
		}
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
				functions[s.folder+" "+f.Name.Name] = append(functions[s.folder+" "+f.Name.Name], f)
				starts = append(starts, s.starts(f)...)
			}
		}
	}
	if len(starts) < 30 {
		t.Fatalf("only %d places found where goroutines begin", len(starts))
	}
	used := map[string]bool{}
	for _, one := range starts {
		if outlives(one.body, one.folder, functions) {
			continue
		}
		key := one.folder + " " + one.in
		if used[key] = true; unguarded[key] == "" {
			t.Errorf("%s: a panic in this goroutine of %s ends the process: defer One or All of logging.Panics in it", one.at, key)
		}
	}
	for key := range unguarded {
		if !used[key] {
			t.Errorf("%s starts no goroutine without a guard: take it off the list", key)
		}
	}
}

// starts finds go statements, Go of wait groups, and AfterFunc. Go of a node, of its actors or of the replicated
// table guards by itself.
func (s source) starts(f *ast.FuncDecl) (found []start) {
	add := func(n ast.Node, body ast.Expr) {
		found = append(found, start{s.folder, functionName(f), s.at(n.Pos()), body})
	}
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			add(n, n.Call.Fun)
		case *ast.CallExpr:
			sel, ok := n.Fun.(*ast.SelectorExpr)
			if ok && (sel.Sel.Name == "Go" && !s.guardsByItself(lastName(sel.X)) || sel.Sel.Name == "AfterFunc") {
				add(n, n.Args[len(n.Args)-1])
			}
		}
		return true
	})
	return found
}

func (s source) guardsByItself(receiver string) bool {
	isTable := under(s.folder, []string{"persistence/table"}) && slices.Contains([]string{"t", "table", "shared"}, receiver)
	return isTable || strings.EqualFold(receiver, "node") || receiver == "actors"
}

// outlives says whether a function defers a guard, or does nothing but call one that does
// after some defers.
func outlives(body ast.Expr, folder string, functions map[string][]*ast.FuncDecl) bool {
	literal, ok := body.(*ast.FuncLit)
	if !ok {
		all := functions[folder+" "+lastName(body)]
		return len(all) > 0 && !slices.ContainsFunc(all, func(f *ast.FuncDecl) bool { return !defersGuard(f.Body) })
	}
	rest := slices.DeleteFunc(slices.Clone(literal.Body.List), func(s ast.Stmt) bool {
		_, is := s.(*ast.DeferStmt)
		return is
	})
	if only, ok := rest[0].(*ast.ExprStmt); ok && len(rest) == 1 {
		if call, ok := only.X.(*ast.CallExpr); ok && outlives(call.Fun, folder, functions) {
			return true
		}
	}
	return defersGuard(literal.Body)
}

func defersGuard(b *ast.BlockStmt) bool {
	return slices.ContainsFunc(b.List, func(s ast.Stmt) bool {
		d, ok := s.(*ast.DeferStmt)
		if !ok {
			return false
		}
		recovers := slices.Contains(guards, lastName(d.Call.Fun))
		ast.Inspect(d.Call.Fun, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			recovers = recovers || ok && lastName(call.Fun) == "recover"
			return true
		})
		return recovers
	})
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.Ident:
		return e.Name
	}
	return ""
}

func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	of := f.Recv.List[0].Type
	if p, ok := of.(*ast.StarExpr); ok {
		of = p.X
	}
	return lastName(of) + "." + f.Name.Name
}
