package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// machine is a folder and a loopback address for a node that runs from its configuration file alone.
type machine struct {
	member
	t                 *testing.T
	host, dir, config string
	secrets           secrets.Dir
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, dir: t.TempDir()}
	testkit.Loopback(t, "127.0.7.1")
	m.host, _, _ = net.SplitHostPort(nodetest.GossipAddress("127.0.0.1:0"))
	m.config, m.secrets = filepath.Join(m.dir, "rollcall.yaml"), secrets.Beside(filepath.Join(m.dir, "data"))
	return m
}

// configure writes a single node's settings, followed by more.
func (m *machine) configure(more string) {
	saveIn(m.t, m.dir, "rollcall.yaml", fmt.Sprintf("data: %s/data\nlisten: %s:25080\nadmin-listen: %[2]s:25081\nfsync: false\ntenant: acme\ntoken-secret-file: %s\n%s",
		m.dir, m.host, saveIn(m.t, m.dir, "secret", rand.Text()+rand.Text()), more))
}

func (m *machine) launch(flags ...string) {
	m.Node = &nodetest.Node{Admin: "http://" + m.host + ":25081"}
	m.Process, m.Log = nodetest.Background(m.t, nodetest.Command(m.t, append([]string{"serve", "--config", m.config}, flags...)...))
}

func (m *machine) start(flags ...string) *member {
	m.launch(flags...)
	nodetest.AwaitReady(m.t, m.Admin)
	return &m.member
}

func (m *machine) invite(flags ...string) string {
	return tool(m.t, append([]string{"invite", "--config", m.config, "--gossip-listen", m.host + ":25946", "--peer-listen", m.host + ":25947"}, flags...)...)
}

func (m *machine) join(invitation string, flags ...string) error {
	return executeWithInput(m.t.Context(), invitation, m.t.Output(), append([]string{"join", "--config", m.config, "--address", m.host}, flags...)...)
}

// refuses checks that a join fails with the given cause, and leaves no file.
func (m *machine) refuses(cause, invitation string, flags ...string) {
	m.t.Helper()
	wantParts(m.t, fmt.Sprint(m.join(invitation, flags...)), cause)
	if left, _ := os.ReadDir(m.dir); len(left) > 0 {
		m.t.Fatalf("%s: the join has left %v", cause, left)
	}
}

// shared returns the shared settings, with the contents of the files that they name.
func (m *machine) shared() (text string) {
	all, err := cli.LoadSettings(new(serve.Flags), cli.Input{Flags: map[string]any{"config": m.config}})
	testkit.Must(m.t, err)
	for _, s := range all {
		if serve.ScopeOf(s.Name) == serve.SharedFile && s.Value != "" {
			s.Value, err = os.ReadFile(s.Value.(string))
			testkit.Must(m.t, err)
		}
		if serve.IsShared(s.Name) {
			text += fmt.Sprintf("%s=%q\n", s.Name, s.Value)
		}
	}
	return text
}

func (m *machine) awaitHealth(want string) {
	m.t.Helper()
	awaitText(m.t, func() string {
		_, body := request(m.t, http.MethodGet, m.Admin+"/admin/v1/health", "", "")
		return body
	}, want)
}

func (m *machine) awaitRenewal() {
	m.t.Helper()
	testkit.Eventually(m.t, "the peer port has a renewed certificate", func() bool {
		conn, err := tls.Dial("tcp", m.host+":25947", &tls.Config{InsecureSkipVerify: true, NextProtos: []string{secrets.InvitationProtocol}})
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		return time.Until(conn.ConnectionState().PeerCertificates[0].NotAfter) > 364*24*time.Hour
	})
}

func TestJoinNamesWhatIsWrongAndKeepsTheInvitation(t *testing.T) {
	t.Parallel()
	a, b, elsewhere := newMachine(t), newMachine(t), newMachine(t)
	exits(t, 0, "", "certs", "--dir", a.dir, "web=presence.example.com")
	a.configure(fmt.Sprintf("public-url: https://presence.example.com\ntls-cert: %s/web/node.pem\ntls-key: %[1]s/web/node-key.pem\n", a.dir))
	line := a.invite()
	a.start()
	b.refuses("cut off or mistyped", line[:len(line)-9])
	for cause, flags := range map[string][]string{
		"has a configuration already":     {"--config", a.config},
		"has data already":                {"--data", a.dir + "/data"},
		"without a port":                  {"--address", b.host + ":25946"},
		"--peer-listen: listen tcp":       {"--peer-listen", a.host + ":25947"},
		"--listen: listen tcp":            {"--listen", a.host + ":25080"},
		"--zone":                          {"--zone", "rack 1"},
		`not valid for "n2.example.com"`:  {"--public-url", "n2.example.com"},
		"dial tcp " + b.host + ":25947: ": {"--peer-listen", elsewhere.host + ":25947"},
	} {
		b.refuses(cause, line, flags...)
	}
	testkit.Must(t, os.Rename(a.dir+"/secret", a.dir+"/away"))
	b.refuses("its --token-secret-file cannot be read", line)
	testkit.Must(t, os.Rename(a.dir+"/away", a.dir+"/secret"))

	testkit.Must(t, b.join(line))
	settled(t, &a.member, b.start())
	conn, err := tls.Dial("tcp", b.host+":25080", &tls.Config{InsecureSkipVerify: true})
	testkit.Must(t, err)
	defer func() { _ = conn.Close() }()
	testkit.Must(t, conn.ConnectionState().PeerCertificates[0].VerifyHostname("presence.example.com"))
}

func TestAJoinThatHasUsedItsInvitationCanBeRepeated(t *testing.T) {
	t.Parallel()
	a, b, other := newMachine(t), newMachine(t), newMachine(t)
	a.configure("")
	line := a.invite()
	a.start()
	testkit.Must(t, os.Rename(a.dir+"/secret", a.dir+"/away"))
	saveIn(t, a.dir, "secret", "short") // only the new machine's last check notices that
	wantParts(t, fmt.Sprint(b.join(line)), "you can repeat the command")
	if left, _ := filepath.Glob(b.dir + "/*/*"); len(left) != 1 || !b.secrets.Unused() {
		t.Errorf("the join has left %v", left)
	}
	testkit.Must(t, os.Rename(a.dir+"/away", a.dir+"/secret"))
	other.refuses("has been used", line)
	wantParts(t, fmt.Sprint(b.join(line, "--roles", "gateway")), "has been used")

	testkit.Must(t, b.join(line))
	testkit.Must(t, os.Remove(b.config)) // as if it was killed before its last step
	testkit.Must(t, b.join(line))
	testkit.Must(t, b.join(line))
	settled(t, &a.member, b.start())
	testkit.Must(t, b.join(line))
	wantParts(t, fmt.Sprint(b.join(a.invite())), "has a configuration already")

	// The secrets of a node that has run are never replaced.
	b.Stop(t)
	testkit.Must(t, errors.Join(os.Remove(b.config), os.RemoveAll(b.dir+"/data")))
	wantParts(t, fmt.Sprint(b.join(line)), "has secrets from an earlier cluster")
	if _, err := b.secrets.Leaf(); err != nil {
		t.Error(err)
	}
}

func TestAFirstInviteCanBeRepeated(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t), newMachine(t)
	a.configure("")
	a.invite()
	a.configure("") // as if it was killed while it wrote the secrets
	testkit.Must(t, os.Remove(a.secrets.Path(secrets.KeyFile)))
	line := a.invite()
	a.start()
	testkit.Must(t, b.join(line))
}

func TestInviteAndJoinWarnOfSettingsThatWillSurprise(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t), newMachine(t)
	a.configure("")
	a.invite()
	a.start()
	if said := a.invite(); strings.Contains(said, "! ") {
		t.Errorf("a warning without a cause:\n%s", said)
	}
	text, err := os.ReadFile(a.config)
	testkit.Must(t, err)
	saveIn(t, a.dir, "rollcall.yaml", string(text)+"expect: 2\nfeed-retention: 90m\nzone: east\n")
	const stale = "has not applied these changes to its configuration: expect, feed-retention."
	line := a.invite()
	wantParts(t, line, stale, "expect is 2, but the number of running members is 1")
	wantParts(t, tool(t, "join", "--config", b.config, "--address", b.host, line), stale)
	if text, err = os.ReadFile(b.config); err != nil || strings.Contains(string(text), "rollcall setup") {
		t.Errorf("join has written %s, %v", text, err)
	}
}

func TestStopNamesTheNewNodeThatItWaitsFor(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t), newMachine(t)
	a.configure("drain-timeout: 1s\n")
	line := a.invite()
	tool(t, "keys", "create", "reception", "--scope", "read", "--admin", a.start().Admin)
	testkit.Must(t, b.join(line, "--name", "stuck"))
	nodetest.Background(t, nodetest.Command(t, "serve", "--config", b.config, "--peer-advertise", b.host+":26999"))
	a.awaitHealth("has not joined yet")
	wantParts(t, fmt.Sprint(execute(t.Context(), io.Discard, "drain", "--admin", a.Admin)),
		"stuck at "+b.host+":26999", "To stop the whole cluster, stop them too", "Keep this node's disk")
}

func TestHealthSaysThatADrainHasFailed(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t), newMachine(t)
	a.configure("")
	line := a.invite()
	a.start()
	testkit.Must(t, b.join(line, "--name", "second"))
	settled(t, &a.member, b.start())
	b.Stop(t)
	a.awaitHealth(`second left \d+ seconds? ago\."`)
	settled(t, &a.member, b.start("--drain-timeout", "1ms", "--handover-timeout", "1ms"))
	wantParts(t, fmt.Sprint(execute(t.Context(), io.Discard, "drain", "--admin", b.Admin)), "Keep this node's disk")
	a.awaitHealth(`(?s)second left \d+ seconds? ago without handing its data over.*Keep its disk`)
}

func TestJoinRefusesAMemberThatDoesNotFit(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	files, err := secrets.NewCluster("rollcall", time.Now())
	testkit.Must(t, err)
	testkit.Must(t, files.AddNode(secrets.Holder{Cluster: "rollcall"}, time.Now()))
	pair, err := tls.X509KeyPair(files[secrets.CertificateFile], files[secrets.KeyFile])
	testkit.Must(t, err)
	for _, one := range []struct {
		cause  string
		change func(*secrets.Offer)
	}{
		{"Turn on NTP", func(o *secrets.Offer) { o.Time = o.Time.Add(time.Minute) }},
		{"Turn on NTP", func(o *secrets.Offer) { o.Time = o.Time.AddDate(-2, 0, 0) }},
		{"install version 9.0.0", func(o *secrets.Offer) { o.Shared, o.Version = []string{"telepathy"}, "9.0.0" }},
		{"a DNS name that leads to it alone", func(o *secrets.Offer) { o.ACME = true }},
		{"n3 cannot be reached", func(o *secrets.Offer) {
			o.Others = []secrets.Member{{Name: "n3", Ports: secrets.Ports{Gossip: o.Self.Gossip, Peer: m.host + ":25999"}}}
		}},
	} {
		l, err := tls.Listen("tcp", m.host+":0", &tls.Config{Certificates: []tls.Certificate{pair}})
		testkit.Must(t, err)
		at := l.Addr().String()
		s := secrets.InvitationServer{Ledger: secrets.Ledger(t.TempDir()), Offer: func() secrets.Offer {
			o := secrets.Offer{Time: time.Now(), Self: secrets.Member{URL: "https://presence.example.com", Ports: secrets.Ports{Gossip: at, Peer: at}}}
			one.change(&o)
			return o
		}}
		go func() {
			if conn, err := l.Accept(); err == nil {
				s.Serve(t.Context(), conn)
				_ = conn.Close()
			}
		}()
		i, err := s.Ledger.Issue(at, pair.Leaf, time.Now(), time.Hour)
		testkit.Must(t, err)
		m.refuses(one.cause, i.String(), "--gossip-listen", m.host+":25946", "--peer-listen", m.host+":25947", "--public-url", "Presence.example.com")
		testkit.Must(t, l.Close())
	}
}

func TestJoinAClusterThatWasMadeByHand(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t), newMachine(t)
	exits(t, 0, "", "certs", "--dir", a.dir, "--cluster", "prod", "--valid", "48h", "n1")
	a.configure(fmt.Sprintf("cluster: prod\ngossip-listen: %s:25946\npeer-listen: %[1]s:25947\nsecrets: %s/n1\n"+
		"admin-tls-cert: %[2]s/n1/node.pem\nadmin-tls-key: %[2]s/n1/node-key.pem\n", a.host, a.dir))
	testkit.Must(t, os.Rename(a.dir+"/ca-key.pem", a.dir+"/n1/ca-key.pem")) // that alone changes nothing
	a.start()
	a.awaitHealth("The node certificate of .* expires in")
	for key, cause := range map[string]string{"": "installed by hand", a.dir + "/n1/node-key.pem": "is not the key of ca.pem"} {
		wantParts(t, fmt.Sprint(execute(t.Context(), io.Discard, "invite", "--config", a.config, "--authority-key", key)), cause)
	}
	line := a.invite("--authority-key", a.dir+"/n1/ca-key.pem")
	b.refuses("takes no invitations", line)
	a.Stop(t)
	a.start()
	a.awaitRenewal()
	testkit.Must(t, b.join(line))
	settled(t, &a.member, b.start())
	b.awaitHealth(`"well"`)

	// A running node renews too.
	old, err := os.ReadFile(a.dir + "/n1/node.pem")
	testkit.Must(t, err)
	saveIn(t, string(a.secrets), secrets.CertificateFile, string(old))
	testkit.Eventually(t, "the file is renewed", func() bool {
		leaf, err := a.secrets.Leaf()
		return err == nil && time.Until(leaf.NotAfter) > 48*time.Hour
	})
}

func TestAPoolGrowsFromSetupWithOwnTokens(t *testing.T) {
	t.Parallel()
	a, gateway := newMachine(t), newMachine(t)
	saveIn(t, a.dir, "rollcall.yaml", "fsync: false\n")
	tool(t, "setup", "--yes", "--config", a.config, "--address", "presence.example.com", "--https", "proxy", "--listen", a.host+":25080",
		"--admin-listen", a.host+":25081", "--provider", "own", "--tenant-claim", "org")
	line := a.invite()
	a.start()
	testkit.Must(t, gateway.join(line, "--roles", "gateway"))
	gateway.start()

	token := func(claims string) string {
		return strings.TrimSpace(tool(t, "token", "sign", "--secret-file", a.dir+"/token-secret", claims))
	}
	awaitText(t, func() string {
		_, body := request(t, http.MethodPost, "http://"+gateway.host+":25080/v1/publish", token(`{"sub":"1","org":"acme"}`), `{"source":"note","note":"Lunch"}`)
		return body
	}, `"version"`)
	for org, sees := range map[string]bool{"acme": true, "globex": false} {
		_, body := request(t, http.MethodGet, "http://"+a.host+":25080/v1/presence?user=1", token(`{"rollcall_app":"backend","org":"`+org+`"}`), "")
		if strings.Contains(body, "Lunch") != sees {
			t.Errorf("%s reads %s", org, body)
		}
	}
}

func TestGatewayJoinsAndRenewsWithoutTheAuthoritysKey(t *testing.T) {
	t.Parallel()
	a, gateway := newMachine(t), newMachine(t)
	a.configure("")
	line := a.invite()
	a.start()
	testkit.Must(t, gateway.join(line, "--roles", "gateway"))
	hasKey := func() bool {
		_, err := os.Stat(gateway.secrets.Path(secrets.AuthorityKeyFile))
		return err == nil
	}
	if hasKey() {
		t.Fatal("the gateway has the authority's key")
	}
	gateway.start()
	gateway.awaitHealth(`"well"`)
	wantParts(t, fmt.Sprint(execute(t.Context(), io.Discard, "invite", "--config", gateway.config)), "invite on a member that stores users")

	files, err := a.secrets.Shared()
	testkit.Must(t, err)
	ca, err := files.Authority()
	testkit.Must(t, err)
	leaf, err := gateway.secrets.Leaf()
	testkit.Must(t, err)
	due, err := ca.Issue(secrets.Holder{Cluster: "rollcall"}, leaf.PublicKey, time.Now().Add(48*time.Hour))
	testkit.Must(t, err)
	gateway.Stop(t)
	saveIn(t, string(gateway.secrets), secrets.CertificateFile, string(due))
	gateway.start()
	gateway.awaitRenewal()

	// A gateway that has a copy of the key gives it up at its next renewal.
	saveIn(t, string(gateway.secrets), secrets.AuthorityKeyFile, string(files[secrets.AuthorityKeyFile]))
	saveIn(t, string(gateway.secrets), secrets.CertificateFile, string(due))
	testkit.Eventually(t, "the gateway has deleted the key", func() bool { return !hasKey() })
}

func TestAGatewayIsNeverSentTheAuthoritysKey(t *testing.T) {
	t.Parallel()
	a, gateway := newMachine(t), newMachine(t)
	a.configure("")
	i, err := secrets.ParseInvitation(a.invite())
	testkit.Must(t, err)
	a.start()
	ports := secrets.Ports{Gossip: gateway.host + ":25946", Peer: gateway.host + ":25947"}
	release, err := ports.Listen()
	testkit.Must(t, err)
	defer release()
	key, err := x509.MarshalPKIXPublicKey(secrets.NewKey().Public())
	testkit.Must(t, err)
	grant, err := i.Redeem(t.Context(), secrets.Claim{Ports: ports, Gateway: &secrets.Gateway{Key: key}})
	testkit.Must(t, err)
	if names := slices.Sorted(maps.Keys(grant.Secrets)); !slices.Equal(names, []string{"ca.pem", "gossip.keys", "node.pem"}) {
		t.Errorf("the gateway gets %v", names)
	}
}
