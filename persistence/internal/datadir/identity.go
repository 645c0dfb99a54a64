package datadir

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"rollcall/persistence/internal/kv"
)

// The states in the identity file. A directory in StateMaking holds no user data yet. One in StateInUse must have a
// write-ahead log. In StateClosed and StateFirst the log may be missing. The first release writes StateFirst while it
// runs, and keeps that state when it closes Badger after an error.
const (
	StateMaking = "making"
	StateInUse  = "in use"
	StateClosed = "closed"
	StateFirst  = "open"
)

// Identity is the content of the identity file.
type Identity struct {
	Format  int       `json:"format"`
	Node    uint64    `json:"node,string"`
	Created time.Time `json:"created"`
	State   string    `json:"state"`
	Sum     uint32    `json:"crc32c"`
}

func (id Identity) checksum() uint32 {
	return crc32.Checksum(fmt.Appendf(nil, "%d %d %d %s",
		id.Format, id.Node, id.Created.UnixNano(), id.State), kv.Castagnoli)
}

// Text returns the content of the identity file for id, including the checksum.
func (id Identity) Text() ([]byte, error) {
	id.Sum = id.checksum()
	text, err := json.Marshal(id)
	return append(text, '\n'), err
}

// Identify returns the identity of a locked directory. An empty directory gets a new identity in StateMaking, if guard
// finds enough space for a store.
func Identify(dir string, now time.Time, guard *Guard) (Identity, error) {
	names, err := Entries(dir)
	if err != nil {
		return Identity{}, err
	}
	id, err := readIdentity(dir)
	if errors.Is(err, os.ErrNotExist) {
		return create(dir, names, now, guard)
	}
	return id, err
}

func create(dir string, names []string, now time.Time, guard *Guard) (Identity, error) {
	for _, n := range names {
		if n == BadgerDir || n == BallastFile {
			return Identity{}, Refuse(dir, ErrIdentity, RemedyReset,
				"%s is there, but the file %q is missing", n, IdentityFile)
		}
	}
	if len(names) > 0 {
		return Identity{}, Refuse(dir, ErrForeign, RemedyDir, "it holds %q", names[0])
	}
	if err := guard.roomToCreate(); err != nil {
		return Identity{}, err
	}
	id, err := NewIdentity(now)
	if err != nil {
		return id, err
	}
	return id, WriteIdentity(dir, id)
}

func NewIdentity(now time.Time) (Identity, error) {
	id := Identity{Format: FormatVersion, State: StateMaking, Created: now.UTC().Truncate(time.Second)}
	for id.Node == 0 {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return id, fmt.Errorf("persistence: choose a node id: %w", err)
		}
		id.Node = binary.BigEndian.Uint64(b[:])
	}
	return id, nil
}

// readIdentity reads and verifies the identity file. It returns os.ErrNotExist if the file is missing.
func readIdentity(dir string) (Identity, error) {
	text, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if errors.Is(err, os.ErrNotExist) {
		return Identity{}, err
	}
	if err != nil {
		return Identity{}, Refuse(dir, ErrAccess, RemedyDir, "read the identity file: %v", err)
	}
	id, err := ParseIdentity(text)
	switch {
	case errors.Is(err, ErrFormat):
		return id, Refuse(dir, ErrFormat, RemedyFormat, "%v", err)
	case err != nil:
		return id, Refuse(dir, ErrIdentity, RemedyReset, "%v", err)
	}
	return id, nil
}

// ParseIdentity parses an identity file. It accepts only the exact bytes that Text returns.
func ParseIdentity(text []byte) (id Identity, err error) {
	if err := json.Unmarshal(text, &id); err != nil {
		return id, fmt.Errorf("the identity file is not readable: %w", err)
	}
	if id.Format != FormatVersion {
		return id, fmt.Errorf("%w: the identity file has format %d, this version knows %d", ErrFormat, id.Format, FormatVersion)
	}
	if canonical, err := id.Text(); err != nil || !bytes.Equal(text, canonical) {
		return id, errors.New("the identity file does not match its checksum")
	}
	return id, nil
}

// WriteIdentity replaces the identity file atomically and syncs it.
func WriteIdentity(dir string, id Identity) error {
	text, err := id.Text()
	if err != nil {
		return fmt.Errorf("persistence: encode the identity: %w", err)
	}
	name := filepath.Join(dir, IdentityFile)
	if err := writeSynced(name+HalfWritten, text); err != nil {
		return fmt.Errorf("persistence: write the identity: %w", err)
	}
	if err := os.Rename(name+HalfWritten, name); err != nil {
		return fmt.Errorf("persistence: write the identity: %w", err)
	}
	return SyncDir(dir)
}

func writeSynced(name string, content []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}
