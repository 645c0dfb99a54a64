package serve

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"rollcall/cmd/internal/mangled"
	"rollcall/saved"
)

// readCertificate loads a TLS key pair. It returns nil, nil unless both files are named.
func readCertificate(certFile, keyFile string) (*tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return nil, nil
	}
	cert, errCert := readText(certFile)
	if errCert != nil {
		errCert = fmt.Errorf("--tls-cert: %w", errCert)
	}
	key, errKey := readText(keyFile)
	if errKey != nil {
		errKey = fmt.Errorf("--tls-key: %w", errKey)
	}
	if err := errors.Join(errCert, errKey); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert and --tls-key want PEM, a certificate and its key: %w", err)
	}
	return &pair, nil
}

func expired(c *tls.Certificate) bool { return time.Now().After(c.Leaf.NotAfter) }

// renewed returns the certificate in the files if it differs from current, and nil otherwise. An expired replacement is
// an error.
func renewed(current *tls.Certificate, certFile, keyFile string) (*tls.Certificate, error) {
	next, err := readCertificate(certFile, keyFile)
	switch {
	case next == nil || slices.EqualFunc(current.Certificate, next.Certificate, bytes.Equal):
		return nil, err
	case expired(next):
		return nil, errors.New("--tls-cert: the new certificate has expired")
	}
	return next, nil
}

// Limits on the length and number of admin tokens.
const (
	minAdminToken  = 16
	maxAdminToken  = 512
	maxAdminTokens = 16
)

// ReadAdminTokens reads a file with one token per line, skipping empty lines and lines that begin with #. It returns no
// tokens if path is empty. Its errors never contain a token.
func ReadAdminTokens(path string) (tokens []string, err error) {
	if path == "" {
		return nil, nil
	}
	text, err := readText(path)
	if err != nil {
		return nil, fmt.Errorf("--admin-token-file: %w", err)
	}
	const cure = "make one with: head -c 32 /dev/urandom | base64"
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i, line := range lines {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if len(line) < minAdminToken || len(line) > maxAdminToken || strings.ContainsFunc(line, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return nil, fmt.Errorf("--admin-token-file: line %d of %s is not a token of %d to %d ASCII characters without spaces; %s",
				i+1, path, minAdminToken, maxAdminToken, cure)
		}
		if mangled.Placeholder(line) {
			return nil, fmt.Errorf("--admin-token-file: line %d of %s is a placeholder that nothing has replaced, which anybody can guess; %s", i+1, path, cure)
		}
		tokens = append(tokens, line)
	}
	if len(tokens) == 0 || len(tokens) > maxAdminTokens {
		return nil, fmt.Errorf("--admin-token-file: %s has %d tokens, not 1 to %d; %s", path, len(tokens), maxAdminTokens, cure)
	}
	return tokens, nil
}

const maxText = 1 << 20

// pipes caches the contents of named pipes by path. Files are reread periodically, but a shell's <(command) can be read
// only once.
var pipes sync.Map

// readText reads a text file of at most 1 MiB and converts it to plain UTF-8.
func readText(path string) ([]byte, error) {
	if text, ok := pipes.Load(path); ok {
		return text.([]byte), nil
	}
	f, err := os.Open(path)
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w: let this user (id %d) read the file and enter its directory", err, os.Getuid())
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxText+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxText {
		return nil, fmt.Errorf("%s is larger than 1 MiB", path)
	}
	if text, err = saved.Text(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if info, err := f.Stat(); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		pipes.Store(path, text)
	}
	return text, nil
}
