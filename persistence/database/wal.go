package database

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"

	"github.com/dgraph-io/badger/v4/y"

	"rollcall/persistence/kv"
)

// Badger's write-ahead log is a header, then records, then zeros. The last record of each transaction marks its end. A
// record is [meta][user meta][key length][value length][expiry][key][value][CRC32C].
const (
	logHeader    = 20
	logTxn       = 1 << 6
	logEnd       = 1 << 7
	logMaxKey    = 1 << 16
	logSector    = 512
	endOfTxnMark = "!badger!txn"
)

type logRecord struct {
	meta       byte
	key, value []byte
	size       int
}

// parseRecord parses the record at the start of b. It returns false if b does not start with a valid record.
func parseRecord(b []byte) (logRecord, bool) {
	if len(b) < 2 {
		return logRecord{}, false
	}
	at := 2
	var fields [3]uint64
	for i := range fields {
		n, size := binary.Uvarint(b[at:])
		if size <= 0 {
			return logRecord{}, false
		}
		fields[i], at = n, at+size
	}
	klen, vlen := fields[0], fields[1]
	if klen < 8 || klen > logMaxKey || vlen > uint64(len(b)) || uint64(at)+klen+vlen+4 > uint64(len(b)) {
		return logRecord{}, false
	}
	end := at + int(klen+vlen)
	if binary.BigEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], kv.Castagnoli) {
		return logRecord{}, false
	}
	return logRecord{b[0], b[at : at+int(klen)], b[at+int(klen) : end], end + 4}, true
}

func (r logRecord) ends() bool {
	return r.meta&logEnd != 0 && bytes.HasPrefix(r.key, []byte(endOfTxnMark))
}

// filesOf lists the files with an extension, or none if dir is missing. Unlike filepath.Glob, it reports read errors.
func filesOf(dir, ext string) ([]string, error) {
	found, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, e := range found {
		if filepath.Ext(e.Name()) == ext {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	return names, nil
}

// logFiles lists the write-ahead logs. A log is empty if the process died between creating it and setting its size.
func logFiles(dir string) (empty, written []string, err error) {
	names, err := filesOf(dir, ".mem")
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, nil, err
		}
		if info.Size() == 0 {
			empty = append(empty, name)
			continue
		}
		written = append(written, name)
	}
	return empty, written, nil
}

// logsHoldCommit reports whether one of the verified write-ahead logs has a complete transaction.
func logsHoldCommit(dir string) (bool, error) {
	_, logs, err := logFiles(dir)
	if err != nil {
		return false, err
	}
	for _, name := range logs {
		b, err := os.ReadFile(name)
		if err != nil {
			return false, err
		}
		if end, _, _ := walkLog(b, func(logRecord) {}); end > logHeader {
			return true, nil
		}
	}
	return false, nil
}

// removeEmptyLogs deletes the empty log files that a crash can leave, because Badger refuses to open them.
func removeEmptyLogs(dir string) error {
	empty, _, err := logFiles(dir)
	if err != nil {
		return err
	}
	valueLogs, err := filesOf(dir, ".vlog")
	for _, name := range valueLogs {
		info, statErr := os.Stat(name)
		if err = errors.Join(err, statErr); statErr == nil && info.Size() == 0 {
			empty = append(empty, name)
		}
	}
	for _, name := range empty {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}

// verifyLog returns an error if a write-ahead log is damaged. It accepts the traces of a crash: an unfinished last
// transaction whose missing bytes are zero. The file must have the size given as full, or end with its last
// transaction. The callback gets every valid record, including those of an unfinished transaction.
func verifyLog(name string, full int64, unsynced bool, each func(logRecord)) error {
	b, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if len(b) < logHeader || binary.BigEndian.Uint64(b) != 0 {
		return fmt.Errorf("%s: the header is broken", filepath.Base(name))
	}
	end, at, version := walkLog(b, each)
	if int64(len(b)) != full && len(b) != end {
		return fmt.Errorf("%s: it is cut off at byte %d", filepath.Base(name), len(b))
	}
	if bytes.Count(b[at:], []byte{0}) == len(b)-at {
		return nil
	}
	ends, first := laterEnds(b, at)
	unfinished := ends == 0 && !flippedEnd(b[at:], version)
	torn := (ends == 1 || ends > 1 && unsynced) && zeroSector(b, end, first)
	if unfinished || torn {
		return nil
	}
	return fmt.Errorf("%s: the record at byte %d does not match its checksum", filepath.Base(name), at)
}

// walkLog passes the valid records in b to the callback. It returns the end of the last complete transaction, the
// offset of the first invalid byte, and the version of the transaction that is unfinished at that offset, or 0.
func walkLog(b []byte, each func(logRecord)) (end, at int, version uint64) {
	end, at = logHeader, logHeader
	for {
		r, ok := parseRecord(b[at:])
		if !ok {
			return end, at, version
		}
		ts := y.ParseTs(r.key)
		if !r.ends() && version != 0 && ts != version {
			return end, at, version
		}
		at += r.size
		if r.ends() {
			end, version = at, 0
			continue
		}
		if r.meta&logTxn != 0 {
			version = ts
		}
		each(r)
	}
}

// laterEnds counts the end-of-transaction records after offset at, and returns the offset of the first one.
func laterEnds(b []byte, at int) (n, first int) {
	for i := at; i < len(b); i++ {
		if b[i] != logEnd {
			continue
		}
		r, ok := parseRecord(b[i:])
		if !ok || !r.ends() {
			continue
		}
		if n == 0 {
			first = i
		}
		n++
		i += r.size - 1
	}
	return n, first
}

// zeroSector reports whether b[from:to] is all zero within some disk sector, meaning that the sector was never written.
func zeroSector(b []byte, from, to int) bool {
	for from < to {
		next := min(to, from-from%logSector+logSector)
		if next-from >= 16 && bytes.Count(b[from:next], []byte{0}) == next-from {
			return true
		}
		from = next
	}
	return false
}

// flippedEnd reports whether b starts with a fully written but corrupted end record of the transaction. In an
// unfinished record, the missing bytes would be zero instead.
func flippedEnd(b []byte, version uint64) bool {
	if version == 0 {
		return false
	}
	key := y.KeyWithTs([]byte(endOfTxnMark), version)
	value := strconv.FormatUint(version, 10)
	want := append([]byte{logEnd, 0, byte(len(key)), byte(len(value)), 0}, key...)
	want = append(want, value...)
	want = binary.BigEndian.AppendUint32(want, crc32.Checksum(want, kv.Castagnoli))
	if len(b) < len(want) {
		return false
	}
	wrong, missing := 0, 0
	for i, c := range want {
		switch {
		case b[i] == c:
		case b[i] == 0:
			missing++
		default:
			wrong++
		}
	}
	return wrong+missing == 1 || wrong > 0 && wrong+missing <= 4
}
