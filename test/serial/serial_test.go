//go:build long

package serial

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/load/report"
	"rollcall/node/adminclient"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

var (
	program = flag.String("node", "", "another build of the node")
	keep    = flag.String("profiles", "", "a directory that keeps the profiles and reports")
)

// Logins come as fast as the nodes take them, so their phase has no fixed length. It is therefore profiled in pieces.
const (
	pieceTime = 2 * time.Second
	maxPieces = 6
)

// parts names the serial goroutines by the functions in their stacks. The first match counts.
var parts = []struct {
	name      string
	functions *regexp.Regexp // matches the stack from its top
	perPeer   bool           // a node has one for each other member
}{
	{"the disk's sync", regexp.MustCompile(`database\.\(\*logSync\)\.sync`), false},
	{"Badger", regexp.MustCompile(`badger/v4\.\(\*DB\)\.doWrites|badger/v4\..*database\.\(\*Writer\)\.Run`), false},
	{"store's writer", regexp.MustCompile(`database\.\(\*Writer\)\.Run`), false},
	{"peer's reader", regexp.MustCompile(`peers\.\(\*acceptor\)\.readLink`), true},
	{"peer's writer", regexp.MustCompile(`peers\.\(\*outbox\)\.run`), true},
	{"groups, and the states for rooms", regexp.MustCompile(`group\.\(\*Service\)\.run`), false},
}

// TestSerialShares prints the shares of docs/sizing.md for each scenario.
func TestSerialShares(t *testing.T) {
	files, err := filepath.Glob("testdata/*.yaml")
	testkit.Must(t, err)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".yaml")
		t.Run(name, func(t *testing.T) {
			base := filepath.Join(cmp.Or(*keep, t.TempDir()), name)
			profiles := profile(t, file, base)
			o, err := report.Read(base + ".json")
			testkit.Must(t, err)
			peers := max(len(profiles)-1+min(o.Population.Virtual, 1), 1)
			shares := sharesOf(t, slices.Concat(profiles...), peers)
			var row strings.Builder
			for _, part := range slices.SortedFunc(maps.Keys(shares), func(a, b string) int { return cmp.Compare(shares[b], shares[a]) }) {
				if shares[part] >= 1 {
					fmt.Fprintf(&row, "\n%5.1f %%  %s", shares[part], part)
				}
			}
			t.Log(&row)
		})
	}
}

// profile runs a scenario, and returns the files with each node's profiles.
func profile(t *testing.T, scenario, base string) [][]string {
	data := t.TempDir()
	cmd := nodetest.Command(t, "loadtest", "run", scenario, "--data", data, "--report", base)
	if *program != "" {
		cmd.Args = append(cmd.Args, "--node", *program)
	}
	p, log := nodetest.Background(t, cmd)
	phase, next := "load", "quiet"
	if strings.Contains(scenario, "logins") {
		phase, next = "connecting", "load"
	}
	begun := func(phase string) bool { return strings.Contains("\n"+log.String(), "\n"+phase+" ") }
	testkit.Must(t, testkit.Poll(5*time.Minute, func() error {
		if p.Alive() && !begun(phase) {
			return errors.New("the phase has not begun: " + phase)
		}
		return nil
	}))
	logs, err := filepath.Glob(data + "/node*.log")
	testkit.Must(t, err)
	var fetching sync.WaitGroup
	files := make([][]string, len(logs))
	for i, name := range logs {
		text, err := os.ReadFile(name)
		testkit.Must(t, err)
		admin := regexp.MustCompile(`admin"?[=:]"?(http://[\d.:]+)`).FindSubmatch(text)
		if admin == nil {
			t.Fatalf("%s names no admin listener:\n%s\n%s", name, text, log)
		}
		fetching.Go(func() {
			for piece := range maxPieces {
				file := fmt.Sprintf("%s-%d-%d.pprof", base, i+1, piece+1)
				err := download(t.Context(), fmt.Sprintf("%s/debug/pprof/profile?seconds=%.0f", admin[1], pieceTime.Seconds()), file)
				if piece > 0 && begun(next) { // this piece has outlasted the phase
					return
				}
				if err != nil {
					t.Error(err)
					return
				}
				files[i] = append(files[i], file)
			}
		})
	}
	fetching.Wait()
	if err := p.Wait(5 * time.Minute); err != nil || len(files) == 0 {
		t.Errorf("%v\n%s", err, log)
	}
	return files
}

func download(ctx context.Context, url, file string) error {
	res, err := adminclient.NewClient(ctx, 0).Get(url)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s is answered %s: %s", url, res.Status, body)
	}
	return errors.Join(err, res.Body.Close(), os.WriteFile(file, body, 0o600))
}

// sharesOf returns the percentage of each part. A goroutine that is not in parts is listed by its first function, in
// parentheses: most of those have many instances.
func sharesOf(t *testing.T, profiles []string, peers int) map[string]float64 {
	out, err := exec.Command("go", append([]string{"tool", "pprof", "-traces"}, profiles...)...).Output()
	testkit.Must(t, err)
	shares, total := map[string]float64{}, 0.0
	for _, trace := range regexp.MustCompile(`(?m)^-+\+-+$`).Split(string(out), -1)[1:] {
		words := strings.Fields(strings.ReplaceAll(trace, " (inline)", ""))
		if len(words) < 2 {
			continue
		}
		took, err := time.ParseDuration(words[0])
		testkit.Must(t, err)
		total += took.Seconds()
		name, perPeer := partOf(words[1:])
		if perPeer {
			took /= time.Duration(peers)
		}
		shares[name] += took.Seconds()
	}
	for name := range shares {
		shares[name] *= 100 / total
	}
	return shares
}

func partOf(stack []string) (name string, perPeer bool) {
	text := strings.Join(stack, " ")
	for _, p := range parts {
		if p.functions.MatchString(text) {
			return p.name, p.perPeer
		}
	}
	for _, f := range slices.Backward(stack) {
		if !strings.HasPrefix(f, "sync.") {
			return "(" + path.Base(f) + ")", false
		}
	}
	return "(" + stack[0] + ")", false
}
