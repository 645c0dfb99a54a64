package badgerdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"
	"google.golang.org/protobuf/proto"
)

// TableIDs lists the ids of the table files in the directory.
func TableIDs(dir string) ([]uint64, error) {
	names, err := filesOf(dir, ".sst")
	if err != nil {
		return nil, err
	}
	var ids []uint64
	for _, name := range names {
		id, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(name), ".sst"), 10, 64)
		if err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// openTable opens a table for reading. It checks the footer and index first, because Badger exits on some broken files.
func openTable(dir string, id uint64, mode options.ChecksumVerificationMode) (t *table.Table, err error) {
	name := table.NewFilename(id, dir)
	defer func() {
		if p := recover(); p != nil {
			t, err = nil, fmt.Errorf("%s: %v", filepath.Base(name), p)
		}
	}()
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.Size() < 16 {
		return nil, fmt.Errorf("%s has only %d bytes", filepath.Base(name), info.Size())
	}
	f, err := z.OpenMmapFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	if _, err := checkIndex(f.Data); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", filepath.Base(name), err), f.Close(-1))
	}
	t, err = table.OpenTable(f, table.Options{BlockSize: 4 << 10, ChkMode: mode, ReadOnly: true})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Base(name), err)
	}
	return t, nil
}

// checkIndex verifies the end of a table file (index, its length, checksum, its length) and returns the index.
func checkIndex(b []byte) ([]byte, error) {
	cut := func() ([]byte, bool) {
		if len(b) < 4 {
			return nil, false
		}
		n := uint64(binary.BigEndian.Uint32(b[len(b)-4:]))
		b = b[:len(b)-4]
		if n == 0 || n > uint64(len(b)) {
			return nil, false
		}
		part := b[uint64(len(b))-n:]
		b = b[:uint64(len(b))-n]
		return part, true
	}
	sum, ok := cut()
	if !ok {
		return nil, errors.New("the footer is broken")
	}
	index, ok := cut()
	if !ok {
		return nil, errors.New("the footer is broken")
	}
	var want pb.Checksum
	if err := proto.Unmarshal(sum, &want); err != nil {
		return nil, fmt.Errorf("the footer is broken: %w", err)
	}
	return index, y.VerifyChecksum(index, &want)
}

// checkOrphans examines tables that the manifest does not name, which Badger would delete. A crash can leave such
// tables, but their data also exists elsewhere. If it does not, the manifest has lost its end, and that is an error.
func (v *verifier) checkOrphans() error {
	ids, err := TableIDs(v.dir)
	if err != nil {
		return err
	}
	var orphans []uint64
	for _, id := range ids {
		if _, named := v.named[id]; !named && !v.deleted[id] {
			orphans = append(orphans, id)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	logged := make(map[string]uint64)
	if err := v.readLogs(func(r logRecord) {
		key := string(y.ParseKey(r.key))
		logged[key] = max(logged[key], y.ParseTs(r.key))
	}); err != nil {
		return err
	}
	for _, id := range orphans {
		if err := v.checkOrphan(id, logged); err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) checkOrphan(id uint64, logged map[string]uint64) error {
	t, err := openTable(v.dir, id, options.OnTableRead)
	if err != nil {
		return nil // an incomplete table was never part of the store
	}
	defer func() { _ = t.Close(-1) }() // nothing was written, so Close cannot lose data
	it := t.NewIterator(table.NOCACHE)
	defer func() { _ = it.Close() }() // nothing was written
	for it.Rewind(); it.Valid(); it.Next() {
		key, version := y.ParseKey(it.Key()), y.ParseTs(it.Key())
		if logged[string(key)] < version && !v.holds(key, version) {
			return fmt.Errorf("%s lacks table %s, which holds data that is nowhere else",
				ManifestFile, filepath.Base(table.NewFilename(id, v.dir)))
		}
	}
	return nil
}

// holds reports whether a table in the manifest has this or a newer version of key.
func (v *verifier) holds(key []byte, version uint64) bool {
	_, newest := v.newest(key)
	return newest >= version
}

// newest returns the newest value of key in the manifest's tables. version is 0 if there is none.
func (v *verifier) newest(key []byte) (value []byte, version uint64) {
	seek := y.KeyWithTs(key, math.MaxUint64)
	for _, t := range v.open {
		if y.CompareKeys(y.KeyWithTs(key, 0), t.Smallest()) < 0 || y.CompareKeys(seek, t.Biggest()) > 0 {
			continue
		}
		it := t.NewIterator(table.NOCACHE)
		it.Seek(seek)
		if it.Valid() && y.SameKey(seek, it.Key()) && y.ParseTs(it.Key()) > version {
			version = y.ParseTs(it.Key())
			value = append([]byte(nil), it.ValueCopy().Value...)
		}
		_ = it.Close() // nothing was written
	}
	return value, version
}
