//go:build unix

package cost_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/go-jose/go-jose/v4"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/graph"
	"rollcall/internal/ownkeys"
	"rollcall/node"
	"rollcall/test/nodetest"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// These benchmarks measure everyday reads through HTTP and WebSocket. The CPU time is that of all nodes and the client.

const secret = "3f9a1c7e5b2d8046a9e1c3b5d7f90284a6c8e0b2d4f61739c5e7a9b1d3f50862"

// product is a cluster whose tokens a backend signs.
type product struct {
	url    string // of the first node
	client *http.Client
	apps   []string // the tokens of so many applications that none reaches a rate limit
}

// ownToken returns a token with the given claims, which are members of a JSON object.
func ownToken(claims string) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	text := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(fmt.Appendf(nil, `{%s,"iat":%d,"exp":%d}`, claims, now, now+3600))
	sum := hmac.New(sha256.New, []byte(secret))
	sum.Write([]byte(text))
	return text + "." + encode(sum.Sum(nil))
}

func guid(n int) string { return fmt.Sprintf("%08x-1111-4111-8111-%012x", uint32(n)*2654435761, n) }

// startProduct returns a cluster in which so many users have published once.
func startProduct(b *testing.B, nodes, users int) *product {
	p := &product{client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}}}
	var all []*inprocess.Node
	var seeds []string
	for range nodes {
		verifier, err := auth.New(b.Context(), auth.Config{
			Audience: "rollcall", Mappings: map[string]auth.Mapping{ownkeys.Issuer: {}},
			Own: ownkeys.Trust{Secrets: []ownkeys.Key{{JWK: jose.JSONWebKey{Key: []byte(secret)}, Sum: ownkeys.Sum{1}}}},
		})
		testkit.Must(b, err)
		o := inprocess.Options{Verifier: verifier, Graph: func(f *front.Front) http.Handler { return graph.New(graph.Config{Front: f}) }}
		if nodes > 1 {
			o.Cluster = &node.ClusterConfig{Name: "test", Gossip: "127.0.0.1:0", Peer: "127.0.0.1:0", Join: seeds}
		}
		n := inprocess.Start(b, o)
		nodetest.AwaitReady(b, n.URL)
		if nodes > 1 {
			m, _ := n.Membership()
			seeds = append(seeds, m.Gossip)
		}
		all = append(all, n)
	}
	for _, n := range all {
		testkit.Eventually(b, "all members are known", func() bool { return len(n.Front.Actors.Table().Members) == nodes })
	}
	b.Cleanup(p.client.CloseIdleConnections)
	p.url = all[0].URL
	const scopes = "Presence.Read.All Presence.ReadWrite.All Presence.Changes.Read.All Presence.Devices.Read.All"
	for n := range 256 {
		p.apps = append(p.apps, ownToken(fmt.Sprintf(`"rollcall_app":"app%d","scope":%q`, n, scopes)))
	}
	const inFlight = 32
	var publishers sync.WaitGroup
	for first := range inFlight {
		publishers.Go(func() {
			const body = `{"user":%q,"source":"app","key":"k","availability":"Busy","activity":"Busy","duration":"PT4H"}`
			for n := first; n < users; n += inFlight {
				p.call(b, n, "POST", "/v1/publish", fmt.Sprintf(body, guid(n)), io.Discard)
			}
		})
	}
	publishers.Wait()
	return p
}

// call sends the nth request.
func (p *product) call(b *testing.B, n int, method, path, body string, answer io.Writer) {
	req, _ := http.NewRequestWithContext(b.Context(), method, p.url+path, strings.NewReader(body)) // the URL is valid
	req.Header.Set("Authorization", "Bearer "+p.apps[n%len(p.apps)])
	res, err := p.client.Do(req)
	if err != nil {
		b.Error(err)
		return
	}
	defer func() { _ = res.Body.Close() }()
	if _, err := io.Copy(answer, res.Body); err != nil || res.StatusCode != http.StatusOK {
		b.Errorf("%s %s: %s, %v", method, path, res.Status, err)
	}
}

// measure repeats a request, whose answer must contain a text so many times.
func (p *product) measure(b *testing.B, method, path, body, text string, times int) {
	var answer bytes.Buffer
	p.call(b, 0, method, path, body, &answer)
	if got := strings.Count(answer.String(), text); got != times {
		b.Fatalf("the answer has %s %d times, want %d: %.300s", text, got, times, &answer)
	}
	b.ReportAllocs()
	runtime.GC()
	before := usedCPU(b)
	for n := 0; b.Loop(); n++ {
		p.call(b, n, method, path, body, io.Discard)
	}
	b.ReportMetric(float64((usedCPU(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
}

func BenchmarkRead(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			p := startProduct(b, nodes, 5000)
			for _, users := range []int{1, front.MaxRead} {
				ids := list(users, ",", func(n int) string { return strconv.Quote(guid(n)) })
				b.Run(fmt.Sprint("native/users=", users), func(b *testing.B) {
					p.measure(b, "POST", "/v1/presence", `{"users":[`+ids+`]}`, `"availability":"Busy"`, users)
				})
				b.Run(fmt.Sprint("devices/users=", users), func(b *testing.B) {
					p.measure(b, "POST", "/v1/presence?devices=true", `{"users":[`+ids+`]}`, `"connected":`, users)
				})
				b.Run(fmt.Sprint("graph/users=", users), func(b *testing.B) {
					p.measure(b, "POST", "/v1.0/communications/getPresencesByUserId", `{"ids":[`+ids+`]}`, `"availability":"Busy"`, users)
				})
			}
		})
	}
}

func BenchmarkFeed(b *testing.B) {
	for _, users := range []int{200, 20_000} {
		b.Run(fmt.Sprint("users=", users), func(b *testing.B) {
			p := startProduct(b, 1, users)
			b.Run("all", func(b *testing.B) { p.measure(b, "GET", "/v1/changes?after=start", "", `"item"`, users) })
			b.Run("one", func(b *testing.B) { p.measure(b, "GET", "/v1/changes?after=start&user="+guid(5), "", `"item"`, 1) })
		})
	}
}

// BenchmarkFirstViewOfRoom reports the time from the request to enter a room until its first frame.
func BenchmarkFirstViewOfRoom(b *testing.B) {
	p, users := startProduct(b, 1, 0), 0
	// enter brings a new user into a room.
	enter := func(b *testing.B, room string) (ws *websocket.Conn, took time.Duration) {
		ws, res, err := websocket.Dial(b.Context(), p.url+"/v1/stream", &websocket.DialOptions{HTTPClient: p.client})
		testkit.Must(b, err)
		if res.Body != nil {
			_ = res.Body.Close()
		}
		ask := func(frame, answer string) {
			ctx, cancel := context.WithTimeout(b.Context(), 10*time.Second)
			defer cancel()
			testkit.Must(b, ws.Write(ctx, websocket.MessageText, []byte(frame)))
			for got := []byte(nil); !bytes.Contains(got, []byte(answer)); {
				_, got, err = ws.Read(ctx)
				if err != nil || bytes.Contains(got, []byte(`"type":"error"`)) {
					b.Fatalf("%s: got %s, %v", frame, got, err)
				}
			}
		}
		users++
		token := ownToken(fmt.Sprintf(`"sub":%q,"sees":{"rooms":[%q]}`, guid(users), room))
		ask(fmt.Sprintf(`{"type":"hello","token":%q,"endpoint":"e","device":"Web"}`, token), `"welcome"`)
		ask(`{"type":"publish","id":1,"source":"client","availability":"Available","activity":"Available"}`, `"id":1`)
		began := time.Now()
		ask(fmt.Sprintf(`{"type":"enterRoom","id":2,"room":%q,"size":50}`, room), `"complete":true`)
		return ws, time.Since(began)
	}
	for _, others := range []int{0, 50} {
		b.Run(fmt.Sprint("others=", others), func(b *testing.B) {
			room := fmt.Sprint("room", others)
			for range others {
				ws, _ := enter(b, room)
				defer func() { _ = ws.CloseNow() }()
			}
			var total time.Duration
			for b.Loop() {
				time.Sleep(rand.N(100 * time.Millisecond)) // people do not arrive in step with the rooms' tick
				ws, took := enter(b, room)
				total += took
				testkit.Must(b, ws.Write(b.Context(), websocket.MessageText, fmt.Appendf(nil, `{"type":"leaveRoom","id":3,"room":%q}`, room)))
				_ = ws.CloseNow()
			}
			b.ReportMetric(float64(total)/float64(b.N), "ns/op")
		})
	}
}
