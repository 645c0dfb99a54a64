//go:build integration

package balancer

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

const (
	nodeCount = 3
	maxWait   = time.Minute
	// nodeHeader is added by HAProxy, and names the node that has answered.
	nodeHeader = "Test-Node"
)

// haproxyConfig has the settings that docs/network.md asks for, and no affinity.
const haproxyConfig = `
global
  nbthread 1
  maxconn 200
defaults
  mode http
  option abortonclose
  option forwardfor
  timeout connect 30s
  timeout client 2m
  timeout server 2m
listen rollcall
  bind fd@3
  balance roundrobin
  http-after-response set-header ` + nodeHeader + ` %[srv_name]
`

type node struct {
	url, admin string
	process    *nodetest.Process
}

// cluster is three nodes and the balancer. It must be used by one goroutine.
type cluster struct {
	url      string // of the balancer, and the public URL of every node
	nodes    []node
	client   *http.Client
	next     int                  // the node to which round robin sends the next request
	answered [nodeCount][]request // what each node has answered as expected
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	haproxy, dir := testkit.Program(t, "haproxy"), t.TempDir()
	front := listen(t)
	c := &cluster{url: "http://" + front.Addr().String(), client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	c.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // it would take a turn
	var config strings.Builder
	config.WriteString(haproxyConfig)
	var join []string
	for i := range nodeCount {
		gossip := c.startNode(t, filepath.Join(dir, strconv.Itoa(i)), join)
		join = []string{"--join", gossip}
		fmt.Fprintf(&config, "  server %d %s\n", i, strings.TrimPrefix(c.nodes[i].url, "http://"))
	}
	for _, n := range c.nodes {
		testkit.Eventually(t, "the cluster has formed", func() bool { return c.view(n).formed() })
	}
	file := filepath.Join(dir, "haproxy.cfg")
	testkit.Must(t, os.WriteFile(file, []byte(config.String()), 0o600))
	socket, err := front.File()
	testkit.Must(t, err)
	cmd := exec.Command(haproxy, "-db", "-f", file)
	cmd.ExtraFiles = []*os.File{socket}
	nodetest.Background(t, cmd)
	testkit.Must(t, socket.Close())
	testkit.Must(t, front.Close())
	return c
}

// startNode returns the node's gossip address.
func (c *cluster) startNode(t *testing.T, data string, more []string) string {
	t.Helper()
	free := listen(t) // with --public-url a node does not tell its own address
	address := free.Addr().String()
	testkit.Must(t, free.Close())
	n := nodetest.Start(t, append(more, "--listen", address, "--data", data, "--public-url", c.url, "--gossip-listen=127.0.0.1:0")...)
	c.nodes = append(c.nodes, node{url: "http://" + address, admin: n.Admin, process: n.Process})
	return n.Gossip
}

func listen(t *testing.T) *net.TCPListener {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testkit.Must(t, err)
	return l
}

// view is a node's answer to GET /admin/v1/cluster.
type view struct {
	Members []struct{ Admitted bool }
	Shards  struct{ Settled bool }
	Gossip  struct{ NotReady string }
}

// view is empty while the node does not answer.
func (c *cluster) view(n node) (v view) {
	if res, err := c.client.Get(n.admin + "/admin/v1/cluster"); err == nil {
		_ = json.Unmarshal([]byte(readAll(res)), &v)
	}
	return v
}

func (v view) admitted() (count int) {
	for _, m := range v.Members {
		if m.Admitted {
			count++
		}
	}
	return count
}

func (v view) formed() bool {
	return v.admitted() == nodeCount && v.Shards.Settled && v.Gossip.NotReady == ""
}

// turnTo lets round robin go on until a node is next. The balancer itself is never told where to send a request.
func (c *cluster) turnTo(t *testing.T, node int) {
	t.Helper()
	for c.next != node {
		res, err := c.client.Get(c.url + "/livez")
		testkit.Must(t, err)
		readAll(res)
		c.answeredBy(t, res)
	}
}

// answeredBy returns the node that has answered.
func (c *cluster) answeredBy(t *testing.T, res *http.Response) int {
	t.Helper()
	node, err := strconv.Atoi(res.Header.Get(nodeHeader))
	if err != nil {
		t.Fatalf("no node has answered: %s", res.Status)
	}
	c.next = (node + 1) % nodeCount
	return node
}

func readAll(res *http.Response) string {
	text, _ := io.ReadAll(res.Body) // the caller checks the text
	_ = res.Body.Close()
	return string(text)
}
