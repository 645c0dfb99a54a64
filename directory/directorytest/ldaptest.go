package directorytest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/test/testkit"
)

// This file runs Debian's slapd for tests. "tools/need slapd" unpacks it.

// The entries that every server has.
const (
	Base            = "dc=example,dc=com"
	Reader          = "cn=reader," + Base // its password is in LDAPServer.PasswordFile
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

// LDAPServer is a running slapd that offers StartTLS. It stops when the test ends.
type LDAPServer struct{ URL, CAFile, PasswordFile string }

// Flags returns the settings with which a node reads the server.
func (s LDAPServer) Flags() []string {
	return []string{
		"--ldap-url=" + s.URL, "--ldap-ca-file=" + s.CAFile, "--ldap-bind-dn=" + Reader, "--ldap-password-file=" + s.PasswordFile,
		"--ldap-base=" + Base, "--ldap-user-attribute=uid",
	}
}

// StartLDAP runs a server with further lines of configuration, and with the entries in ldif.
func StartLDAP(t *testing.T, settings, ldif string) LDAPServer {
	t.Helper()
	program, root, dir := testkit.Program(t, "slapd"), testkit.Root(t)+"/bin/slapd", t.TempDir()
	nodes := []secrets.SetNode{{Name: "ldap", Hosts: []string{"127.0.0.1"}}}
	testkit.Must(t, secrets.WriteSet(secrets.Set{Dir: dir + "/tls", Cluster: "test", Now: time.Now(), Valid: time.Hour, Nodes: nodes}))
	for name, text := range map[string]string{
		"slapd.conf": strings.NewReplacer("ROOT", root, "DIR", dir).Replace(configuration) + settings + "\n",
		"data.ldif":  fixedEntries + ldif,
		"password":   "\ufeffp(a)ss*\r\n", // as Notepad saves it
	} {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	slapd := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, append(args, "-f", dir+"/slapd.conf")...)
		cmd.Stderr = t.Output()
		return cmd
	}
	testkit.Must(t, slapd("-T", "add", "-q", "-l", dir+"/data.ldif").Run())
	address := testkit.FreeAddress(t)
	s := LDAPServer{URL: "ldap://" + address, CAFile: dir + "/tls/ldap/ca.pem", PasswordFile: dir + "/password"}
	server := slapd("-d", "0", "-h", s.URL)
	testkit.Must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test's context has killed it
	testkit.Await(t, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return s
}
