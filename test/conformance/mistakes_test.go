//go:build integration

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"rollcall/test/testkit"
)

// edit replaces a text that occurs once in the Python client or in its driver.
type edit struct{ old, new string }

var (
	noReconnect = edit{"await asyncio.sleep(random.uniform(0, self.longest_wait))", "await asyncio.sleep(3600)"}
	noBackOff   = edit{"min(2 * self.longest_wait, 8)", "1"}
	// stateOnce publishes the device only on its first connection.
	stateOnce = edit{"        elif frame[\"type\"] == \"batch\":  # 2\n", "        elif frame[\"type\"] == \"batch\":\n            self.hello.pop(\"availability\", None)\n"}
	oneToken  = edit{"token = await self.token()", `token = self.kept = getattr(self, "kept", "") or await self.token()`}
	noCancel  = edit{"        self.task.cancel()\n        await asyncio.wait([self.task])\n", ""}
	boasts    = edit{"say(can=[])", `say(can=["quiet", "rooms"])`}
)

// mistakes has, for each story, a mistake that it must find, and the rule that it must name.
var mistakes = []struct {
	story, name string
	edit        edit
	want        rule
}{
	{"states", "no acknowledgements", edit{`await self.send({"type": "ack", "seq": frame["seq"]})`, "pass"}, ruleBatches},
	{"burst", "only the first item of a batch", edit{`in frame["items"]:`, `in frame["items"][:1]:`}, ruleBatches},
	{"long-list", "a list that is cut", edit{`self.hello["watchList"] = users`, `self.hello["watchList"] = users[:200]`}, ruleHello},
	{"changed-list", "a list that only grows", edit{`"watch", "watchList": users`, `"watch", "add": users`}, ruleChanges},
	{"device", "a state that waits for the next hello", edit{`await self.send({"type": "publish",`, `availability == "Busy" and await self.send({"type": "publish",`}, ruleChanges},
	{"rate", "errors are ignored", edit{`if frame.get("retryAfterMs"):`, "if False:"}, ruleErrors},
	{"activity", "input is not reported", edit{`await self.send({"type": "activity", "active": True})`, "pass"}, ruleInput},
	{"idle", "no idle time", edit{`"idleMs": idle_ms`, `"idleMs": 0`}, ruleHello},
	{"cut", "no reconnect", noReconnect, ruleReconnect},
	{"outage", "no state after a reconnect", stateOnce, ruleHello},
	{"outage", "nothing is marked as stale", edit{"self.on_connected(False)", "pass"}, ruleStale},
	{"offline-changes", "changes without a connection are lost", edit{`self.hello["watchList"] = users`, `self.hello["watchList"] = self.hello["watchList"] or users`}, ruleChanges},
	{"back-off", "no back-off", noBackOff, ruleReconnect},
	{"dead-address", "no limit for connecting", edit{"open_timeout=3, close", "open_timeout=None, close"}, ruleReconnect},
	{"hang", "no pings", edit{"ping_interval=5", "ping_interval=None"}, rulePings},
	{"kill", "only the first address", edit{"for s in servers)", "for s in servers[:1])"}, ruleReconnect},
	{"drain", "a shutdown is taken as final", edit{"(1000, 4403, 4409)", "(1000, 4403, 4409, 4503)"}, ruleReconnect},
	{"token-expiry", "the first token is kept", oneToken, ruleReconnect},
	{"token-withdrawn", "the first token is kept", oneToken, ruleReconnect},
	{"token-service", "a failure of the token ends the client", edit{"except (OSError, WebSocketException) as error:", "except OSError:\n                return 'no token'\n            except WebSocketException as error:"}, ruleReconnect},
	{"lock-out", "the back-off ends with the handshake", edit{"idle_ms = max(", "self.longest_wait = 1; idle_ms = max("}, ruleReconnect},
	{"operator", "4403 is not final", edit{"(1000, 4403, 4409)", "(1000, 4409)"}, ruleReconnect},
	{"same-endpoint", "4409 is not final", edit{"(1000, 4403, 4409)", "(1000, 4403)"}, ruleReconnect},
	{"background", "the phone only sleeps", edit{`, "backgroundMs": 1000 * seconds`, ""}, ruleBackground},
	{"background-offline", "it goes on reconnecting", noCancel, ruleBackground},
	{"foreground", "the list follows the welcome", edit{"await self.send({**self.hello, \"token\": token, \"idleMs\": idle_ms})  # 1", "await self.send({**self.hello, 'token': token, 'watchList': []}); await self.receive(json.loads(await self.socket.recv())); await self.watch(self.hello['watchList'])"}, ruleHello},
	{"sign-out", "no bye", edit{`self.stop({"type": "bye"})`, `self.stop({"type": "ping"})`}, ruleSignOut},
	{"sign-out-offline", "it goes on reconnecting", noCancel, ruleSignOut},
	{"sign-out-background", "it does not connect for the bye", edit{"if self.task.done():", "if False:"}, ruleSignOut},
	{"quiet", "it is never quiet", boasts, ruleQuiet},
	{"rooms", "it enters no room", boasts, ruleRooms},
}

// plant returns the path of a driver whose client has a mistake.
func plant(t *testing.T, e edit) string {
	t.Helper()
	dir, found := t.TempDir(), 0
	for _, path := range []string{"drivers/python.py", "../../examples/python/presence.py"} {
		text, err := os.ReadFile(path)
		testkit.Must(t, err)
		found += strings.Count(string(text), e.old)
		testkit.Must(t, os.WriteFile(filepath.Join(dir, filepath.Base(path)), []byte(strings.ReplaceAll(string(text), e.old, e.new)), 0o600))
	}
	if found != 1 {
		t.Fatalf("%q occurs %d times in the client and its driver, want once", e.old, found)
	}
	return filepath.Join(dir, "python.py")
}

func TestStoriesFindPlantedMistakes(t *testing.T) {
	c := sharedCluster(t)
	python := testkit.Program(t, "python3-websockets")
	tried := map[string]bool{}
	var judging sync.WaitGroup // parallel subtests would be limited to the number of CPUs, although they are idle
	for _, m := range mistakes {
		tried[m.story] = true
		st := stories[slices.IndexFunc(stories, func(s story) bool { return s.name == m.story })]
		judging.Go(func() {
			t.Run(m.story+"/"+m.name, func(t *testing.T) {
				o := options{command: []string{python, "-B", plant(t, m.edit)}}
				r := play(t.Context(), c, st, o)
				if r.verdict != failed || r.broken != m.want {
					t.Errorf("want a failure of %s, got:\n%s", m.want, r.report(o))
				}
			})
		})
	}
	judging.Wait()
	for _, s := range stories {
		if !tried[s.name] {
			t.Errorf("no mistake shows that the story %s can fail", s.name)
		}
	}
}
