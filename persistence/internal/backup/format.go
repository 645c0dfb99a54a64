package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/policies"
	"rollcall/persistence/internal/users"
	"rollcall/presence"
)

// A backup is a sequence of parts. Each part is a snapshot of one node, with all numbers in big-endian order:
//
//	8 bytes   backupMagic
//	4 bytes   backupFormat
//	records   [kind 1][length 4][payload][CRC32C of kind, length and payload 4]
//	            h  BackupHead in JSON; always the first record
//	            u  messages.UserCopy
//	            m  messages.UserCopy with further elements of the same user
//	            p  messages.Policy, optionally preceded by messages.Revocations
//	            e  the last record: the numbers of users, policies and records, 8 bytes each, and the part's SHA-256
const (
	backupMagic  = "\x89RCB\r\n\x1a\n"
	backupFormat = 2

	recordHead   = 'h'
	recordUser   = 'u'
	recordMore   = 'm'
	recordPolicy = 'p'
	recordEnd    = 'e'

	recordFrame   = 1 + 4
	endSize       = 3*8 + sha256.Size
	maxRecord     = 1 << 20
	maxBackupHead = 4 << 10
	maxCluster    = 64
)

// MaxBackupParts is the largest number of nodes in one backup.
const MaxBackupParts = 1000

// Errors for files that cannot be restored.
var (
	ErrNoBackup      = errors.New("this is no Rollcall backup: name a file that the backup command has written")
	ErrBackupFormat  = errors.New("the backup has a format that this version does not know: restore it with the version of Rollcall that wrote it")
	ErrBackupDamaged = errors.New("the backup is damaged or cut off: use another copy of it, or another backup")
	ErrBackupCluster = errors.New("the backup is of another cluster")
)

// BackupHead describes one part of a backup.
type BackupHead struct {
	Cluster string    `json:"cluster,omitempty"` // name of the cluster; empty if unknown
	Node    uint64    `json:"node,string"`       // identity of the store
	Taken   time.Time `json:"taken"`             // time of the snapshot, by the node's clock
	Part    int       `json:"part"`              // number of this part, starting at 1
	Of      int       `json:"of"`                // number of parts in the backup
}

func (h *BackupHead) check() error {
	if h.Part < 1 || h.Of < h.Part || h.Of > MaxBackupParts {
		return fmt.Errorf("part %d of %d", h.Part, h.Of)
	}
	if len(h.Cluster) > maxCluster || strings.ContainsFunc(h.Cluster, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("the cluster's name has characters that no name has")
	}
	return nil
}

func parseHead(payload []byte) (h BackupHead, err error) {
	if len(payload) > maxBackupHead {
		return h, fmt.Errorf("a head of %d bytes", len(payload))
	}
	d := json.NewDecoder(bytes.NewReader(payload))
	d.DisallowUnknownFields()
	if err := d.Decode(&h); err != nil {
		return h, fmt.Errorf("the head: %w", err)
	}
	return h, h.check()
}

// BackupCount counts the contents of a backup that were written or read so far.
type BackupCount struct {
	Users    uint64
	Policies uint64
	Records  uint64
	Bytes    int64
}

func (c *BackupCount) add(o BackupCount) {
	c.Users += o.Users
	c.Policies += o.Policies
	c.Records += o.Records
	c.Bytes += o.Bytes
}

// frameRecord appends a record with its kind, length and checksum to b.
func frameRecord(b []byte, kind byte, payload []byte) []byte {
	at := len(b)
	b = append(b, kind)
	b = binary.BigEndian.AppendUint32(b, uint32(len(payload)))
	b = append(b, payload...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[at:], kv.Castagnoli))
}

// endRecord returns the payload of a part's last record.
func endRecord(c BackupCount, sum []byte) []byte {
	b := make([]byte, 0, endSize)
	for _, n := range []uint64{c.Users, c.Policies, c.Records} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(b, sum...)
}

func decodeCopy(payload []byte) (users.Commit, error) {
	var m messages.UserCopy
	if err := m.UnmarshalVT(payload); err != nil {
		return users.Commit{}, err
	}
	return users.CommitOf(&m)
}

// BackupRecord is one record of a backup. Decode it with User or Policy. It is valid until the next Read.
type BackupRecord struct {
	kind    byte
	payload []byte
	at      int64
}

// User decodes a record that holds a user, or a part of a large user. ok is false for other kinds of record.
func (r BackupRecord) User() (c users.Commit, ok bool, err error) {
	if r.kind != recordUser && r.kind != recordMore {
		return c, false, nil
	}
	c, err = decodeCopy(r.payload)
	if err != nil {
		return c, true, damaged(r.at, "a user that this version would not store: %v", err)
	}
	return c, true, nil
}

// Policy decodes a record that holds a tenant's policy. ok is false for other kinds of record.
func (r BackupRecord) Policy() (p presence.Policy, ok bool, err error) {
	if r.kind != recordPolicy || r.hasRevocations() {
		return p, false, nil
	}
	p, err = policies.Decode(r.payload)
	if err != nil {
		return p, true, damaged(r.at, "a policy that this version would not store: %v", err)
	}
	return p, true, nil
}

func damaged(at int64, format string, args ...any) error {
	return fmt.Errorf("%w (byte %d: %s)", ErrBackupDamaged, at, fmt.Sprintf(format, args...))
}

func (r BackupRecord) hasRevocations() bool {
	const revocationsField = 100 // field number in messages.Revocations
	field, _, _ := protowire.ConsumeTag(r.payload)
	return r.kind == recordPolicy && field == revocationsField
}

// eachRevocation calls each for the revocations in a record for which hasRevocations is true.
func (r BackupRecord) eachRevocation(each func(*messages.Revocation) error) error {
	var page messages.Revocations
	if err := page.UnmarshalVT(r.payload); err != nil {
		return damaged(r.at, "revocations that cannot be read: %v", err)
	}
	for _, one := range page.Revocations {
		if err := one.Check(); err != nil {
			return damaged(r.at, "a revocation that this version would not store: %v", err)
		}
		if err := each(one); err != nil {
			return err
		}
	}
	return nil
}
