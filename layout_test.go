// Package rollcall_test holds the rules of the repository's layout: which package may import which,
// what each must say about itself, and how large a file may grow.
package rollcall_test

import (
	"os"
	"testing"

	"rollcall/norace"
)

// layers orders the folders; an import may only go to a lower number, never sideways.
// A folder's sub-packages belong to it unless they have a line of their own.
var layers = map[string]int{
	"cmd":                  9,
	"deploy":               10,
	"clustertest/contract": 10,
	"clustertest":          8,
	"load":                 8,
	"gateway":              7,
	"web":                  7,
	"changefeed":           6,
	"actors":               5,
	"replication":          4,
	"cluster":              3,
	"persistence":          3,
	"messages":             2,
	"wheel":                2,
	"tracing":              2,
	"panics":               2,
	"internal/skip":        2,
	"internal/backlog":     2,
	"internal/inbound":     2,
	"internal/order":       2,
	"internal/parse":       2,
	"internal/rawsocket":   2,
	"presence":             1,
	"trouter":              1,
	"replication/protocol": 1,
	"limit":                0,
	"saved":                0,
	"shard":                0,
	"norace":               0,
}

// unlayered holds the folders that stand outside the layers, with all that each may import.
var unlayered = map[string][]string{
	"client": {"messages", "presence", "trouter", "limit"},
}

// unlayeredUsers are the folders whose code may import one of unlayered; tests above layer 4 may too.
var unlayeredUsers = []string{"cmd", "clustertest"}

// importRule says where a dependency may be imported. A path covers the packages below it, here and in folders.
type importRule struct {
	paths     []string
	folders   []string
	inTests   []string // further folders whose test files may
	everyTest bool     // test files of every folder may
}

var importRules = []importRule{
	{paths: []string{"github.com/dgraph-io/badger"}, folders: []string{"persistence"}},
	{paths: []string{"github.com/hashicorp/memberlist"}, folders: []string{"cluster"}},
	{paths: []string{"github.com/asynkron/protoactor-go"}, folders: []string{"actors", "cluster", "cmd"}},
	{paths: []string{"net/http"}, folders: []string{"gateway", "client", "web", "load", "cmd"}, everyTest: true},
	{paths: []string{"github.com/pires/go-proxyproto"}, folders: []string{"gateway/front"}},
	{paths: []string{"github.com/alecthomas/kong"}, folders: []string{"cmd"}, inTests: []string{"clustertest/contract"}},
	{paths: []string{"github.com/charmbracelet"}, folders: []string{"cmd", "load/view"}},
	{paths: []string{"go.yaml.in/yaml"}, folders: []string{"load/scenario", "cmd", "deploy"}, inTests: []string{"gateway/internal/apispec"}},
	{paths: []string{"github.com/santhosh-tekuri/jsonschema"}, inTests: []string{"clustertest/contract"}},
	{paths: []string{"go.opentelemetry.io"}, folders: []string{"tracing", "cmd/serve"}, everyTest: true},
	{paths: []string{"github.com/HdrHistogram"}, folders: []string{"load/measure"}},
	{paths: []string{"github.com/go-json-experiment/json"}, folders: []string{"gateway/front"}},
	{paths: []string{"github.com/cockroachdb/datadriven"}, inTests: []string{"replication/protocol"}},
	{
		paths:   []string{"github.com/prometheus"},
		folders: []string{"actors", "replication", "cluster", "persistence", "gateway", "cmd"},
		inTests: []string{"changefeed"},
	},
	{
		paths:   []string{"github.com/gobwas"},
		folders: []string{"gateway/wsconn"},
		inTests: []string{"gateway", "client", "cmd"},
	},
	{paths: []string{"github.com/coder/websocket"}, folders: []string{"client"}, everyTest: true},
	{
		paths: []string{
			"github.com/coreos/go-oidc", "github.com/golang-jwt/jwt", "github.com/go-jose/go-jose",
		},
		folders: []string{"gateway/auth"},
	},
}

// pureUpTo is the last of the pure layers: of the standard library they may not use what touches the
// world outside, and of package time only what computes. net/url and net/netip only parse.
const pureUpTo = 1

var (
	impurePackages = []string{"net", "os", "sync", "syscall"}
	pureExceptions = []string{"net/url", "net/netip"}
	clockFunctions = []string{
		"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker",
	}
)

// Hand-written code that is not a test stays below these.
const (
	maxFileLines     = 400
	maxFunctionLines = 60
)

// bannedWords say nothing about what a thing does; no declared name may have one as a word of it.
var bannedWords = []string{"manager", "helper", "helpers", "util", "utils", "impl"}

// skippedFolders hold no package of the project.
var skippedFolders = append([]string{"data", "testdata", "vendor"}, builtFolders...)

func TestLayout(t *testing.T) {
	norace.Only(t)
	files, err := scan(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no Go file found: the layout was not checked")
	}
	for _, f := range findings(files) {
		t.Error(f)
	}
}
