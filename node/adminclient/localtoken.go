package adminclient

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"rollcall/internal/files"
)

// This file lets whoever can read a node's data directory administer that node from its machine.
//
//	node:    writes a new token into its data directory at each start, and tells callers on its machine the file's path
//	command: reads that file, and sends a proof that holds for one connection only
//
// A command cannot know that the program on a port is a node, so it never sends the token. A stranger who listens there
// can name the file of a real node, but gets a proof for the connection to itself, which that node refuses.

// LocalTokenFile is the name of the token's file in a data directory.
const LocalTokenFile = "local-token"

// The HTTP headers of the exchange.
const (
	PathHeader  = "Rollcall-Local-Token-File" // in the response to GET /v1/time, percent-encoded
	ProofHeader = "Rollcall-Local-Proof"      // in a request
)

const (
	prefix  = "rcl-"
	maxSize = 128
)

// LocalToken is the local token of one run of a node. The zero LocalToken matches nothing.
type LocalToken struct {
	Path   string // absolute
	Secret string
}

// CreateLocalToken writes a new token into a data directory, where only this user can read it.
func CreateLocalToken(dir string) (LocalToken, error) {
	path, err := filepath.Abs(filepath.Join(dir, LocalTokenFile))
	if err != nil {
		return LocalToken{}, err
	}
	secret := prefix + rand.Text()
	if err := files.Rewrite(path, []byte(secret+"\n")); err != nil {
		return LocalToken{}, err
	}
	return LocalToken{Path: path, Secret: secret}, nil
}

// Remove deletes the token's file. A file that stays behind is harmless, because no later run accepts its token.
func (t LocalToken) Remove() {
	if t.Path != "" {
		_ = os.Remove(t.Path)
	}
}

var errNoToken = errors.New("it is not the local token of a node")

// ReadLocalToken returns the token at a path, which may come from a stranger. It opens nothing but a regular file with the name
// LocalTokenFile, and returns nothing but a token.
func ReadLocalToken(path string) (LocalToken, error) {
	// No node runs on Windows, where opening a path can send the user's credentials to another machine.
	if runtime.GOOS == "windows" || !filepath.IsAbs(path) || filepath.Base(path) != LocalTokenFile {
		return LocalToken{}, errNoToken
	}
	info, err := os.Lstat(path)
	if err != nil {
		return LocalToken{}, err
	}
	if !info.Mode().IsRegular() {
		return LocalToken{}, errNoToken
	}
	f, err := os.Open(path)
	if err != nil {
		return LocalToken{}, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	text, err := io.ReadAll(io.LimitReader(f, maxSize))
	if err != nil {
		return LocalToken{}, err
	}
	secret := strings.TrimSpace(string(text))
	if !strings.HasPrefix(secret, prefix) {
		return LocalToken{}, errNoToken
	}
	return LocalToken{Path: path, Secret: secret}, nil
}

// Is reports whether secret is the token itself, which a script may send like any admin token.
func (t LocalToken) Is(secret string) bool {
	return t.Secret != "" && hmac.Equal([]byte(t.Secret), []byte(secret))
}

// Proof returns the value of ProofHeader for the requests on a connection.
func (t LocalToken) Proof(c Connection) string {
	mac := hmac.New(sha256.New, []byte(t.Secret))
	_, _ = fmt.Fprintf(mac, "%s %s", c.client, c.server) // a hash never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// Accepts reports whether a proof was made with this token, on this machine and for this connection.
func (t LocalToken) Accepts(proof string, c Connection) bool {
	return t.Secret != "" && c.WithinMachine() && hmac.Equal([]byte(proof), []byte(t.Proof(c)))
}

// Connection identifies a TCP connection. It is equal at both ends unless something forwards the traffic.
type Connection struct{ client, server netip.AddrPort }

// Between returns the connection between two addresses of the form ip:port.
func Between(client, server string) Connection { return Connection{parse(client), parse(server)} }

// Dialed returns the connection whose client's end is c.
func Dialed(c net.Conn) Connection { return Between(c.LocalAddr().String(), c.RemoteAddr().String()) }

func parse(address string) netip.AddrPort {
	a, _ := netip.ParseAddrPort(address) // an invalid address is within no machine
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// OverLoopback reports whether both ends have loopback addresses.
func (c Connection) OverLoopback() bool {
	return c.client.Addr().IsLoopback() && c.server.Addr().IsLoopback()
}

// WithinMachine reports whether both ends are on one machine.
func (c Connection) WithinMachine() bool {
	return c.OverLoopback() || c.client.IsValid() && c.client.Addr() == c.server.Addr()
}
