//go:build integration

package setup

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"rollcall/directory/directorytest"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// The blocks of YAML in docs/dex.md that follow the common one.
const withPasswords, withLDAP = 1, 2

// startDex runs Dex with the manual's configuration, in which only addresses, paths and placeholders are replaced.
func (m *machine) startDex(host, port string, people int, replace ...string) *nodetest.Process {
	manual, err := os.ReadFile(testkit.Root(m) + "/docs/dex.md")
	testkit.Must(m, err)
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(manual), -1)
	m.write("dex.yaml", strings.NewReplacer(append(replace,
		"presence.example.com:5556", host+":"+port, "presence.example.com", host+":"+portOf(m.listen), "0.0.0.0:5556", "127.0.0.1:"+port,
		"/var/lib/rollcall", m.dir, "/var/lib/dex", m.dir, "<secret>", clientSecret,
		"<hash>", "$2y$10$UN0z82b3zbQHLAnpS80lpehV1zUgKWJKMLw2U0E7W7KOMAj/3qfTG", // of "secret"
	)...).Replace(blocks[0][1]+blocks[people][1]))
	dex, _ := nodetest.Background(m, exec.Command(testkit.Program(m, "dex"), "serve", m.path("dex.yaml")))
	testkit.Eventually(m, "Dex has started", func() bool { return m.served(host+":"+port) != nil })
	return dex
}

// served returns the verified certificate of a server, or nil.
func (m *machine) served(address string) *x509.Certificate {
	conn, err := tls.Dial("tcp", address, m.browser.Transport.(*http.Transport).TLSClientConfig)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	return conn.ConnectionState().PeerCertificates[0]
}

func (m *machine) trust(roots *x509.CertPool) {
	m.browser.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
}

func (m *machine) command(args ...string) *exec.Cmd {
	cmd := nodetest.Command(m, args...)
	cmd.Env = append(os.Environ(), "ROLLCALL_CONFIG="+m.path("rollcall.yaml"), "SSL_CERT_FILE="+m.path("ca/ca.pem"))
	return cmd
}

func (m *machine) startNode() *nodetest.Process {
	node, _ := nodetest.Background(m, m.command("serve"))
	nodetest.AwaitReady(m, "http://"+m.admin)
	return node
}

func (m *machine) signInAtDex(link, login string) (text, end string) {
	_, form := m.request(http.MethodGet, link, "")
	return m.request(http.MethodPost, form, "password=secret&login="+login, "Content-Type", "application/x-www-form-urlencoded")
}

// wantColleague checks that the browser has a session, with which it finds a person in the directory.
func (m *machine) wantColleague(address, name string) {
	session, _ := m.request(http.MethodPost, address+"/session/token", "", "Rollcall-Page", "1")
	want(m, session, `{"token":"`)
	testkit.AwaitText(m, func() string {
		people, _ := m.request(http.MethodGet, address+"/v1/people", "", "Authorization", "Bearer "+strings.Split(session, `"`)[3])
		return people
	}, name)
}

// terminal is the setup command in a pseudo-terminal.
type terminal struct {
	*testing.T
	*nodetest.Process
	keyboard, device *os.File
	screen           *nodetest.Log
	seen             int
}

func (m *machine) terminal(flags ...string) *terminal {
	cmd := m.command(append([]string{"setup"}, flags...)...)
	cmd.Env = append(cmd.Env, "TERM=dumb") // or the program waits for this terminal to report its colours
	keyboard, device, err := pty.Open()
	testkit.Must(m, err)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = device, device, device, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	c := &terminal{T: m.T, keyboard: keyboard, device: device, screen: nodetest.NewLog(m)}
	c.Process, err = nodetest.StartProcess(cmd, nil)
	testkit.Must(m, err)
	go func() { _, _ = io.Copy(c.screen, keyboard) }()
	m.Cleanup(func() { c.Kill(); _, _ = device.Close(), keyboard.Close() })
	return c
}

// await waits for new output that matches a pattern, and returns its last group.
func (c *terminal) await(pattern string) string {
	c.Helper()
	var at []int
	testkit.Eventually(c, pattern, func() bool {
		at = regexp.MustCompile(pattern).FindStringSubmatchIndex(c.screen.String()[c.seen:])
		return at != nil
	})
	found := c.screen.String()[c.seen:][at[len(at)-2]:at[len(at)-1]]
	c.seen += at[1]
	return found
}

func (c *terminal) echoes() bool {
	state, err := unix.IoctlGetTermios(int(c.device.Fd()), unix.TCGETS)
	testkit.Must(c, err)
	return state.Lflag&unix.ECHO != 0
}

// answer takes pairs of a question's pattern and what is typed.
func (c *terminal) answer(pairs ...string) {
	c.Helper()
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if c.await(pairs[0]); strings.HasPrefix(pairs[0], "Client secret") {
			testkit.Eventually(c, "the echo is off", func() bool { return !c.echoes() })
		}
		_, err := c.keyboard.WriteString(pairs[1])
		testkit.Must(c, err)
	}
}

func TestInATerminalWithOwnTokens(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.writePublicKey("backend.pem")
	c := m.terminal("--address=http://"+m.listen, "--https=proxy", "--trusted-proxy=127.0.0.1", "--listen="+m.listen, "--admin-listen="+m.admin)
	c.answer("Where do your people sign in", "own\r", `backend sign\? \[secret\]`, "keys\r", "File with the public keys", m.path("secret.txt")+"\r",
		`(?s)Try again.*backend sign\? \[keys\]`, "\r", "File with the public keys", m.path("backend.pem")+"\r",
		`or none \[none\]`, "jti\r", `(?s)this claim changes.*or none \[jti\]`, "org\r", "your web app", "https://app.example.com\r", "Write them", "\r")
	c.await(success)
	want(t, m.config(), "token-key: "+m.path("token-key"), "tenant-claim: org", "https://app.example.com", "no:token-secret-file")
}

func TestInATerminalWithDexAndPasswords(t *testing.T) {
	t.Parallel()
	m, dexPort := newMachine(t), portOf(testkit.FreeAddress(t))
	cert, key := m.certificate(time.Now())
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(m.read("ca/ca.pem")))
	m.trust(roots)
	m.write("data.acme/certificate.pem", m.read("ca/own/node-key.pem")+m.read("ca/own/node.pem"))
	dex := m.startDex("127.0.0.1", dexPort, withPasswords, "/session/callback", "/mistyped")
	address := "https://" + m.listen

	c := m.terminal("--listen="+m.listen, "--admin-listen="+m.admin, "--acme-directory=https://127.0.0.1:"+dexPort)
	c.answer("Address", " "+m.listen+"/\r", `HTTPS \[auto\]`, "own\r", "use one of", "2\r", "its chain", cert+"\r", "private key", `"`+key+"\"\r",
		"people sign in", "Dex\r", "Redirect URI: "+address+"/session/callback", "127.0.0.1:"+dexPort+"\r",
		`(?s)404 Not Found.*Issuer \[https://127.0.0.1:5556/dex\]`, "127.0.0.1:"+dexPort+"/dex/\r",
		"Client id", "rollcall\r", "Client secret", "wrong\r", "Who may enter", "\r",
		`(?s)refuses the client.*\[rollcall\]`, "\r", "Client secret", clientSecret+"\r", "Who may enter", "\r",
		"(?s)exact redirect URI.*press Enter", "\r")
	dex.Kill()
	dex = m.startDex("127.0.0.1", dexPort, withPasswords)
	c.answer("Client id", "\r", "Client secret.*unchanged", "\r", "Who may enter", "\r")
	page, _ := m.signInAtDex(c.await(signInLink.String()), "ada@example.com")
	want(t, page, "Go back to the terminal")
	c.answer(`(?s)email +ada@example.com.*User claim \[email\]`, "\r", "Write them", "\r")
	token := c.await(`Admin token: +(\S+)\s`)
	testkit.Must(t, c.Wait(testkit.MaxWait))
	want(t, c.screen.String(), "no:"+clientSecret, "no:Let's Encrypt")

	node := m.startNode()
	m.signInAtDex(address+"/session/sign-in", "ada@example.com")
	m.wantColleague(address, "Ada Lovelace")
	caller, _ := m.request(http.MethodGet, "https://"+m.admin+"/admin/v1/whoami", "", "Authorization", "Page "+token)
	want(t, caller, `"full"`)

	// A session outlasts a restart of the machine.
	node.Kill()
	dex.Kill()
	m.startDex("127.0.0.1", dexPort, withPasswords)
	m.startNode()
	m.wantColleague(address, "Ada Lovelace")

	// In a second run the node has the port, and the browser has a session.
	before := m.config()
	same := []string{"Address", "\r", `\[files\]`, "\r", "its chain", "\r", "private key", "\r", `\[dex\]`, "\r", "Issuer", "\r", "Client id", "\r", "Client secret"}
	c = m.terminal()
	c.answer(append(same, "\r")...)
	link := c.await(signInLink.String())
	page, end := m.signInAtDex(link, "ada@example.com")
	want(t, page, "paste it into the terminal")
	c.answer("paste", link+"\r", "not the end of this sign-in", end+"\r", `User claim \[email\]`, "sub\r", `(?s)new ids.*\[y/N\]`, "\r")
	c.await("The configuration is unchanged")
	want(t, c.screen.String(), "no:seems to reject")

	c = m.terminal()
	c.answer(append(same, "half\x03")...)
	c.await("setup was stopped")
	if err := c.Wait(testkit.MaxWait); err == nil || !c.echoes() || m.config() != before {
		t.Errorf("after Ctrl-C: %v, echo %t, configuration:\n%s", err, c.echoes(), m.config())
	}
}

func TestWithFlagsAutomaticHTTPSAndDexOnLDAP(t *testing.T) {
	t.Parallel()
	const person = "dn: uid=%[1]s," + directorytest.Base + "\nobjectClass: inetOrgPerson\nuid: %[1]s\ncn: %[2]s\nsn: x\nmail: %[1]s@example.com\nuserPassword: secret\n\n"
	ldap := directorytest.StartLDAP(t, "", fmt.Sprintf(person, "ada", "Ada Example")+fmt.Sprintf(person, "bob", "Bob Example"))
	m, dexPort := newMachine(t), portOf(testkit.FreeAddress(t))
	port, _ := strconv.Atoi(portOf(m.listen))
	ca := nodetest.StartPebble(t, port, 90*24*time.Hour)
	m.trust(ca.Roots)
	byHand := regexp.MustCompile(`(?m)^--(.*?)=`).ReplaceAllString(strings.Join(append(ldap.Flags(), "--acme-ca-file="+ca.CAFile), "\n"), "$1: ")
	m.write("rollcall.yaml", strings.Replace(byHand, "attribute: uid", "attribute: mail", 1))
	address := fmt.Sprint("https://localhost:", port)

	flags := m.flags("https://localhost:"+dexPort+"/dex", "--address="+address, "--https=auto", "--acme-directory="+ca.Directory)
	setup, out := nodetest.Background(t, m.command(append([]string{"setup"}, flags...)...))
	want(t, testkit.AwaitText(t, out.String, "the node will renew it"), "port 443")
	m.write("ca/ca.pem", m.read("data.acme/certificate.pem")) // has the issuing authority; setup reads it when Dex first answers
	m.startDex("localhost", dexPort, withLDAP,
		"ldap.example.com:389", strings.TrimPrefix(ldap.URL, "ldap://"), "/etc/ssl/certs/ca-certificates.crt", ldap.CAFile, "<password>", "p(a)ss*")
	m.signInAtDex(signInLink.FindStringSubmatch(testkit.AwaitText(t, out.String, "Waiting"))[1], "ada")
	testkit.Must(t, setup.Wait(testkit.MaxWait))
	want(t, strings.Replace(out.String(), "port 443", "", 1), "no:port 443", "no:--public-url")

	first := m.served("localhost:" + dexPort)
	ca.AskForRenewal(t, first)
	m.startNode()
	testkit.Eventually(t, "Dex serves the renewed certificate", func() bool {
		now := m.served("localhost:" + dexPort)
		return now != nil && !now.Equal(first)
	})
	m.signInAtDex(address+"/session/sign-in", "bob")
	m.wantColleague(address, "Ada Example")
	status, err := m.command("directory", "status").CombinedOutput()
	testkit.Must(t, err)
	want(t, string(status), "People: 2 active")
}

func TestTheServiceGetsItsFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		testkit.LeaveOut(t, "it needs root")
	}
	defer syscall.Umask(syscall.Umask(0o077))
	m, service := newMachine(t), owner{uid: 901, gid: 902}
	m.write("acme/account.pem", "")
	testkit.Must(t, os.Symlink(m.path("secret.txt"), m.path("acme/link")))
	testkit.Must(t, service.adopt(m.path("acme")))
	testkit.Must(t, service.replace([]file{{m.path("tls/key.pem"), "key", 0o600}}))
	for name, rights := range map[string]string{
		"tls": "0:0 755", "tls/key.pem": "0:902 640", "acme": "901:902 700", "acme/account.pem": "901:902 600", "secret.txt": "0:0 600",
	} {
		var s syscall.Stat_t
		testkit.Must(t, syscall.Stat(m.path(name), &s))
		want(t, fmt.Sprintf("%s %d:%d %o", name, s.Uid, s.Gid, s.Mode&0o777), rights)
	}
}
