package persistence

import (
	"encoding/binary"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
)

// One batch's entries in the log of a tenant lie under one key, as a page: a
// key for every entry would cost a commit a quarter more. A page is named by
// the position of its last entry, so the first page at or after a position has
// the entry, if anything has. Pages are removed whole.
const (
	// feedPageHead is what stands before an entry: [position 8][length 4].
	feedPageHead = 8 + 4
	// feedPageFull is after how many bytes a batch begins another page.
	feedPageFull = 16 << 10
)

// feedPage is one being written.
type feedPage struct {
	value   []byte // with room for the checksum
	entries int
}

// fits tells whether an entry would not make the value too big.
func (s *feedPage) fits(entry []byte) bool {
	return s.entries == 0 || len(s.value)+feedPageHead+len(entry) <= maxValue
}

func (s *feedPage) add(position uint64, entry []byte) {
	if s.entries++; s.value == nil {
		s.value = make([]byte, sumSize, sumSize+2*(feedPageHead+len(entry)))
	}
	s.value = binary.BigEndian.AppendUint64(s.value, position)
	s.value = binary.BigEndian.AppendUint32(s.value, uint32(len(entry)))
	s.value = append(s.value, entry...)
}

func feedPageSize(value, entries int) int64 {
	return int64(feedKeySize + value + entries*feedIndexSize)
}

// writePage stores what the batch has added to a log so far.
func (h *feedHeads) writePage(txn *badger.Txn, t presence.TenantID, log *feed) error {
	if log.page.entries == 0 {
		return nil
	}
	key := feedKey(t, h.feeds.node, log.last)
	log.bytes += feedPageSize(len(log.page.value), log.page.entries)
	err := txn.SetEntry(&badger.Entry{Key: key, Value: seal(key, log.page.value)})
	log.page = feedPage{}
	return err
}

// eachInPage shows the entries of a page in order, until each returns false. Its
// arguments are valid until it returns.
func eachInPage(payload []byte, each func(position uint64, entry []byte) (more bool, err error)) error {
	for more := true; more && len(payload) > 0; {
		if len(payload) < feedPageHead {
			return fmt.Errorf("%w: a feed page ends with %d bytes", ErrCorrupt, len(payload))
		}
		position, n := binary.BigEndian.Uint64(payload), binary.BigEndian.Uint32(payload[8:])
		payload = payload[feedPageHead:]
		if uint64(n) > uint64(len(payload)) {
			return fmt.Errorf("%w: a feed entry of %d bytes in %d", ErrCorrupt, n, len(payload))
		}
		var err error
		if more, err = each(position, payload[:n]); err != nil {
			return err
		}
		payload = payload[n:]
	}
	return nil
}

// feedPageItem gives the entries and the bytes of a page.
func feedPageItem(item *badger.Item) (entries int, size int64, err error) {
	err = open(item, func(payload []byte) error {
		size = int64(len(payload))
		return eachInPage(payload, func(uint64, []byte) (bool, error) {
			entries++
			return true, nil
		})
	})
	return entries, feedPageSize(int(size)+sumSize, entries), err
}
