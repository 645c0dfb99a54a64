// Package ldaptest runs Debian's slapd for tests. "make bin/slapd" unpacks it.
package ldaptest

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/devca"
	"rollcall/internal/pause"
	"rollcall/internal/testkit"
)

// The entries that every server has.
const (
	Base            = "dc=example,dc=com"
	Reader          = "cn=reader," + Base // its password is in Server.PasswordFile
	Manager         = "cn=manager," + Base
	ManagerPassword = "secret"
)

const configuration = `include ROOT/etc/ldap/schema/core.schema
include ROOT/etc/ldap/schema/cosine.schema
include ROOT/etc/ldap/schema/inetorgperson.schema
include ROOT/etc/ldap/schema/nis.schema
modulepath ROOT/usr/lib/ldap
moduleload back_mdb
TLSCertificateFile DIR/tls/ldap/node.pem
TLSCertificateKeyFile DIR/tls/ldap/node-key.pem
database mdb
dbnosync
directory DIR
suffix ` + Base + "\nrootdn " + Manager + "\nrootpw " + ManagerPassword + "\n"

const fixedEntries = "dn: " + Base + "\nobjectClass: domain\ndc: example\n\n" +
	"dn: " + Reader + "\nobjectClass: organizationalRole\nobjectClass: simpleSecurityObject\ncn: reader\nuserPassword: p(a)ss*\n\n"

// Server is a running slapd that offers StartTLS. It stops when the test ends.
type Server struct{ URL, CAFile, PasswordFile string }

// Flags returns the settings with which a node reads the server.
func (s Server) Flags() []string {
	return []string{
		"--ldap-url=" + s.URL, "--ldap-ca-file=" + s.CAFile, "--ldap-bind-dn=" + Reader, "--ldap-password-file=" + s.PasswordFile,
		"--ldap-base=" + Base, "--ldap-user-attribute=uid",
	}
}

// Start runs a server with further lines of configuration, and with the entries in ldif.
func Start(t *testing.T, settings, ldif string) Server {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, dir := unpacked(t), t.TempDir()
	nodes := []devca.Node{{Name: "ldap", Hosts: []string{"127.0.0.1"}}}
	must(devca.Write(devca.Request{Dir: dir + "/tls", Cluster: "test", Now: time.Now(), Valid: time.Hour, Nodes: nodes}))
	for name, text := range map[string]string{
		"slapd.conf": strings.NewReplacer("ROOT", root, "DIR", dir).Replace(configuration) + settings + "\n",
		"data.ldif":  fixedEntries + ldif,
		"password":   "\ufeffp(a)ss*\r\n", // as Notepad saves it
	} {
		must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	libraries, _ := filepath.Glob(root + "/usr/lib/*-linux-*") // the pattern is valid
	slapd := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), root+"/usr/sbin/slapd", append(args, "-f", dir+"/slapd.conf")...)
		cmd.Env, cmd.Stderr = []string{"LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}, t.Output()
		return cmd
	}
	must(slapd("-T", "add", "-q", "-l", dir+"/data.ldif").Run())
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	must(free.Close())
	s := Server{URL: "ldap://" + free.Addr().String(), CAFile: dir + "/tls/ldap/ca.pem", PasswordFile: dir + "/password"}
	server := slapd("-d", "0", "-h", s.URL)
	must(server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test's context has killed it
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); must(pause.For(t.Context(), 10*time.Millisecond)) {
		if conn, err := net.Dial("tcp", free.Addr().String()); err == nil {
			must(conn.Close())
			return s
		}
	}
	must(errors.New("slapd does not accept connections"))
	return s
}

// unpacked returns the folder bin/slapd of the repository.
func unpacked(t *testing.T) string {
	for up := "."; len(up) < 20; up += "/.." {
		if root, err := filepath.Abs(up + "/bin/slapd"); err == nil {
			if _, err := os.Stat(root); err == nil {
				return root
			}
		}
	}
	testkit.LeaveOut(t, "slapd is missing: make bin/slapd")
	return ""
}
