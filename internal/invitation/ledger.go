package invitation

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"rollcall/internal/base/atomicfile"
)

// Ledger is the folder of a member's open invitations. Each is an empty file that is named after its expiry and the hash
// of its secret. So the node can use the files that root has created, and reading the folder reveals no invitation.
type Ledger string

const nameFormat = "until-%d-%x"

func (l Ledger) path(t ticket) string {
	return filepath.Join(string(l), fmt.Sprintf(nameFormat, t.Expires, sha256.Sum256(t.Secret[:])))
}

// Issue records an invitation of the member that has the given peer address and certificate, and drops expired ones.
func (l Ledger) Issue(member string, certificate *x509.Certificate, now time.Time, valid time.Duration) (Invitation, error) {
	entries, _ := os.ReadDir(string(l)) // the write reports a folder that cannot be used
	for _, e := range entries {
		var expires int64
		if _, err := fmt.Sscanf(e.Name(), nameFormat, &expires, new([]byte)); err == nil && expires <= now.Unix() {
			_ = os.Remove(filepath.Join(string(l), e.Name())) // an expired file admits nobody
		}
	}
	i := Invitation{member, proofs{keyHash(certificate), ticket{Expires: now.Add(valid).Unix()}}}
	_, _ = rand.Read(i.Ticket.Secret[:]) // never fails
	return i, atomicfile.Write(l.path(i.Ticket), nil)
}

const inviteAgain = `run "rollcall invite" again`

// check returns an error unless the invitation is open.
func (l Ledger) check(t ticket, now time.Time) error {
	if t.Expires <= now.Unix() {
		return fmt.Errorf("the invitation expired at %s: %s", time.Unix(t.Expires, 0).UTC().Format(time.RFC3339), inviteAgain)
	}
	_, err := os.Lstat(l.path(t))
	return explainMissing(err)
}

// use closes an invitation. It succeeds once.
func (l Ledger) use(t ticket) error { return explainMissing(atomicfile.Remove(l.path(t))) }

func explainMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("the invitation has been used or withdrawn: " + inviteAgain)
	}
	return err
}
