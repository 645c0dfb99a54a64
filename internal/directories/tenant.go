package directories

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"sync/atomic"

	"rollcall/internal/directory"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// The key of a row is [table][tenant][bucket][the record's key]. This layout, the number of buckets and both hash
// functions are stored or compared between nodes, and must never change.
const (
	table   = 'd'
	buckets = 4096

	bucketAt = 1 + len(presence.TenantID{})
	recordAt = bucketAt + 2
)

func bucketPrefix(id presence.TenantID, bucket uint32) []byte {
	key := append(append(make([]byte, 0, 96), table), id[:]...)
	return binary.BigEndian.AppendUint16(key, uint16(bucket))
}

// rowKey returns the storage key of a record. All records of one user get the same bucket.
func rowKey(id presence.TenantID, r *directory.Record) []byte {
	return r.AppendKey(bucketPrefix(id, uint32(hashBytes([]byte(r.Subject()))%buckets)))
}

func bucketOf(key []byte) uint32 { return uint32(binary.BigEndian.Uint16(key[bucketAt:])) }

// belongs reports whether key has the form of a key of the tenant.
func belongs(key []byte, id presence.TenantID) bool {
	return len(key) > recordAt && key[0] == table && presence.TenantID(key[1:bucketAt]) == id && bucketOf(key) < buckets
}

func hashBytes(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b) // never fails
	return shard.SplitMix(h.Sum64())
}

// hashRow identifies a row. It leaves out the value, because a node never gives two values the same version.
func hashRow(key []byte, version, origin uint64) uint64 {
	return shard.SplitMix(shard.SplitMix(hashBytes(key)+version) + origin)
}

// recordOf converts a row to a record. It reports false for a row from a newer release, which is still stored and
// replicated.
func recordOf(r *messages.Row) (directory.Record, bool) {
	return directory.ParseRecord(string(r.Key[recordAt:]), r.Value)
}

// PersonOf returns the user whose directory entry a stored row holds or deletes. It reports false for any other row.
func PersonOf(row *messages.Row) (presence.UserID, bool) {
	if len(row.Key) <= recordAt || row.Key[0] != table {
		return presence.UserID{}, false
	}
	r, ok := recordOf(row)
	return presence.UserID{Tenant: presence.TenantID(row.Key[1:bucketAt]), MRI: r.Person()}, ok && r.Person() != ""
}

// UserOf returns the user whose entry, photo or membership a stored row holds or deletes. It reports false for any other
// row.
func UserOf(row *messages.Row) (presence.UserID, bool) {
	if len(row.Key) <= recordAt || row.Key[0] != table {
		return presence.UserID{}, false
	}
	mri, _, _ := bytes.Cut(row.Key[recordAt:], []byte{0})
	return presence.UserID{Tenant: presence.TenantID(row.Key[1:bucketAt]), MRI: string(mri)}, len(mri) > 0
}

// Deactivates reports whether a stored row holds the entry of a deactivated person.
func Deactivates(row *messages.Row) bool {
	var entry messages.DirectoryPerson
	_, ok := PersonOf(row)
	return ok && entry.UnmarshalVT(row.Value) == nil && entry.Inactive
}

// mutex is a lock for which a context can stop waiting.
type mutex chan struct{}

func (m mutex) lock(ctx context.Context) error {
	select {
	case m <- struct{}{}:
		return nil
	case <-ctx.Done():
		return messages.ErrOverloaded.With("the directory is busy with a large change, try again shortly")
	}
}

func (m mutex) unlock() { <-m }

// tenant is the state of one tenant's directory on this node.
type tenant struct {
	id      presence.TenantID
	visible atomic.Pointer[directory.Snapshot]
	root    atomic.Uint64 // the tenant's checksum: the total of its buckets' checksums; 0 if there are no rows

	// written is the number of the last change made at this node. confirmed is the number of the last one that is known
	// to be on enough disks.
	written, confirmed atomic.Uint64
	unswept            atomic.Bool // rows of other nodes have arrived since obsolete rows were last deleted (see sweep)

	fetching mutex // allows one catch-up at a time

	writing  mutex // guards the fields below and the tenant's rows in the store
	snapshot *directory.Snapshot
	sums     map[uint32]uint64 // by bucket, the sum of the hashes of its rows
	newest   uint64            // the highest version of any row
}

func newTenant(s *directory.Snapshot) *tenant {
	t := &tenant{id: s.Tenant(), fetching: make(mutex, 1), writing: make(mutex, 1), sums: map[uint32]uint64{}}
	t.publish(s)
	return t
}

func (t *tenant) publish(s *directory.Snapshot) {
	t.snapshot = s
	t.visible.Store(s.Visible())
}

// count updates the checksums for a stored row and the row that it replaced. It returns the amount to add to t.root.
func (t *tenant) count(r *messages.Row, old persistence.RowOutcome) uint64 {
	delta := hashRow(r.Key, r.Version, r.Origin)
	if old.Version != 0 {
		delta -= hashRow(r.Key, old.Version, old.Origin)
	}
	t.sums[bucketOf(r.Key)] += delta
	t.newest = max(t.newest, r.Version)
	return delta
}

// load reads all tenants from the store.
func (s *Service) load() (map[presence.TenantID]*tenant, error) {
	tenants := map[presence.TenantID]*tenant{}
	var t *tenant
	var b *directory.Builder
	finish := func() {
		if t != nil {
			t.publish(b.Snapshot())
			t.unswept.Store(true)
			t.written.Store(1) // the last change before the restart may be on this disk only
		}
	}
	err := s.cfg.Store.Rows([]byte{table}, func(r *messages.Row) error {
		if len(r.Key) <= recordAt {
			return nil
		}
		if id := presence.TenantID(r.Key[1:bucketAt]); t == nil || id != t.id {
			finish()
			t = newTenant(directory.New(id, s.cfg.DefaultOn))
			tenants[id], b = t, t.snapshot.Builder()
		}
		t.root.Add(t.count(r, persistence.RowOutcome{}))
		if record, known := recordOf(r); known && len(r.Value) > 0 {
			b.Add(&record)
		}
		return nil
	})
	finish()
	return tenants, err
}

// store writes rows to the disk, all or none, and returns those that were new. The caller holds t.writing.
func (s *Service) store(t *tenant, rows []*messages.Row) (stored []*messages.Row, err error) {
	slices.SortFunc(rows, func(a, b *messages.Row) int { return bytes.Compare(a.Key, b.Key) })
	outcomes, err := s.cfg.Store.PutRows(rows)
	if err != nil {
		return nil, persistence.ClientError(err)
	}
	var delta uint64
	for i, r := range rows {
		if outcomes[i].Stored {
			delta += t.count(r, outcomes[i])
			stored = append(stored, r)
		}
	}
	t.root.Add(delta)
	return stored, nil
}

// show makes a stored change visible. The caller holds t.writing.
func (s *Service) show(t *tenant, next *directory.Snapshot, records []directory.Record) {
	before := t.snapshot
	t.publish(next)
	s.notify(before, next, records)
}

// merge stores those of the rows that are newer than the stored ones, and makes them visible. The caller holds
// t.writing.
func (s *Service) merge(t *tenant, rows []*messages.Row) error {
	stored, err := s.store(t, rows)
	if len(stored) == 0 {
		return err
	}
	records := make([]directory.Record, 0, len(stored))
	for _, r := range stored {
		if record, known := recordOf(r); known {
			records = append(records, record)
		}
	}
	s.show(t, t.snapshot.Merge(records), records)
	t.unswept.Store(true)
	return nil
}

// receive merges rows of another member.
func (s *Service) receive(ctx context.Context, t *tenant, rows []*messages.Row) error {
	if len(rows) == 0 {
		return nil
	}
	if slices.ContainsFunc(rows, func(r *messages.Row) bool { return !belongs(r.GetKey(), t.id) || r.Version == 0 }) {
		return errMalformed
	}
	if err := t.writing.lock(ctx); err != nil {
		return err
	}
	defer t.writing.unlock()
	return s.merge(t, rows)
}
