// Package siptest runs Debian's Kamailio as a telephone system for tests, and makes calls through it with sipp. "make
// bin/kamailio" unpacks both. Everything listens on the loopback address.
package siptest

import (
	"crypto/rand"
	"embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"text/template"
	"time"

	"rollcall/test/testkit"
)

// The values that every server has.
const (
	User     = "rollcall"
	Password = "p(a)ss*"
	Unknown  = "404"          // an extension that the server does not know
	Party    = "secretcaller" // the other party of every call; it is also part of the Call-ID
)

//go:embed kamailio.cfg caller.xml callee.xml
var files embed.FS

// Server is a running Kamailio that asks for a password, over UDP and TCP. It stops when the test ends.
type Server struct {
	Addr, PasswordFile string

	t         testing.TB
	root, dir string
	process   *exec.Cmd
}

// Start runs a server.
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{t: t, root: testkit.Root(t) + "/bin/kamailio", dir: t.TempDir()}
	s.Addr, s.PasswordFile = "127.0.0.1:"+s.freePort(), s.dir+"/password"
	testkit.Must(s.t, os.CopyFS(s.dir, files))
	testkit.Must(s.t, os.WriteFile(s.PasswordFile, []byte(Password+"\r\n"), 0o600))
	t.Cleanup(s.Stop)
	s.Restart()
	return s
}

// Restart stops the server if it runs, and starts it on the same address without subscriptions and calls.
func (s *Server) Restart() {
	s.t.Helper()
	s.Stop()
	program, dir := testkit.Program(s.t, "kamailio"), s.t.TempDir()
	testkit.Must(s.t, os.CopyFS(dir+"/tables", os.DirFS(s.root+"/usr/share/kamailio/dbtext/kamailio")))
	var config strings.Builder
	testkit.Must(s.t, template.Must(template.ParseFS(files, "kamailio.cfg")).Execute(&config, map[string]string{
		"Addr": s.Addr, "Tables": dir + "/tables", "Password": Password, "Unknown": Unknown,
	}))
	testkit.Must(s.t, os.WriteFile(dir+"/kamailio.cfg", []byte(config.String()), 0o600))
	modules, _ := filepath.Glob(s.root + "/usr/lib/*/kamailio/modules") // the pattern is valid
	s.process = s.command(program, "-f", dir+"/kamailio.cfg", "-L", strings.Join(modules, ":"), "-DD", "-E", "-Y", dir, "-m", "128")
	testkit.Must(s.t, s.process.Start())
	testkit.Eventually(s.t, "Kamailio answers", s.answers)
}

// Stop ends the server, which tells its subscribers nothing.
func (s *Server) Stop() {
	if s.process != nil && s.process.Process != nil {
		_ = s.process.Process.Signal(syscall.SIGTERM) // it may have exited
		_ = s.process.Wait()
	}
	s.process = nil
}

func (s *Server) answers() bool {
	conn, err := net.Dial("udp", s.Addr)
	testkit.Must(s.t, err)
	defer func() { _ = conn.Close() }()
	_, _ = conn.Write(request("OPTIONS", rand.Text(), conn.LocalAddr())) // a failure shows in the read
	testkit.Must(s.t, conn.SetDeadline(time.Now().Add(time.Second)))
	_, err = conn.Read(make([]byte, 2048))
	return err == nil
}

func request(method, callID string, from net.Addr) []byte {
	return fmt.Appendf(nil, "%s sip:127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/UDP %s;branch=z9hG4bK%s\r\nFrom: <sip:test@127.0.0.1>;tag=1\r\n"+
		"To: <sip:127.0.0.1>\r\nCall-ID: %s\r\nCSeq: 9 %[1]s\r\nContent-Length: 0\r\n\r\n", method, from, rand.Text(), callID)
}

// Call is a call from Party to an extension. Each of its two phones is a sipp process.
type Call struct {
	s                      *Server
	id, log                string
	callerPort, calleePort string
}

// Call calls an extension, and returns when it rings.
func (s *Server) Call(extension string) *Call {
	s.t.Helper()
	c := &Call{s: s, id: rand.Text() + "@" + Party, log: s.t.TempDir() + "/log", callerPort: s.freePort(), calleePort: s.freePort()}
	s.phone("callee.xml", c.calleePort)
	s.phone("caller.xml", c.callerPort, "-s", extension, "-cid_str", c.id, "-key", "party", Party, "-key", "callee", c.calleePort,
		"-r", "1000", "-trace_logs", "-log_file", c.log, s.Addr)
	c.await("ringing")
	return c
}

// Answer picks up the extension's phone, and returns without waiting for the caller to notice.
func (c *Call) Answer() { c.signal(c.calleePort) }

// HangUp makes the caller end a call that has been answered.
func (c *Call) HangUp() {
	c.await("answered")
	c.signal(c.callerPort)
}

// signal sends the MESSAGE that a phone's scenario waits for.
func (c *Call) signal(port string) {
	conn, err := net.Dial("udp", "127.0.0.1:"+port)
	testkit.Must(c.s.t, err)
	_, err = conn.Write(request("MESSAGE", c.id, conn.LocalAddr()))
	testkit.Must(c.s.t, err)
	testkit.Must(c.s.t, conn.Close())
}

func (c *Call) await(event string) {
	testkit.Eventually(c.s.t, "the caller logs "+event, func() bool {
		log, _ := os.ReadFile(c.log) // sipp may not have created it yet
		return strings.Contains(string(log), event)
	})
}

func (s *Server) phone(scenario, port string, args ...string) {
	cmd := s.command(testkit.Program(s.t, "sipp"), append([]string{
		"-sf", scenario, "-i", "127.0.0.1", "-bind_local", "-p", port, "-ci", "127.0.0.1", "-cp", s.freePort(), "-m", "1", "-nostdin",
	}, args...)...)
	testkit.Must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it has exited if the call has ended
		_ = cmd.Wait()
	})
}

func (s *Server) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = s.dir, s.t.Output()
	return cmd
}

func (s *Server) freePort() string { return strconv.Itoa(testkit.FreePort(s.t)) }
