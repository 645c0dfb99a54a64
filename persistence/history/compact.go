package history

import (
	"bytes"
	"errors"
	"os"
	"sort"
	"time"

	"rollcall/presence"
)

const (
	halfWritten = ".new"

	// keepStart is how long before the retention period a record is kept if it gives the state at the period's start.
	keepStart = 7 * 24 * time.Hour
	// keepErasure is how long an erasure is kept: longer than any record that it hides.
	keepErasure = presence.MaxHistory + keepStart
)

// Retention decides which records are too old. Of returns a tenant's retention period; 0 keeps nothing.
type Retention struct {
	Now time.Time
	Of  func(presence.TenantID) time.Duration
}

// Trim takes one user's sorted records and drops those that were superseded before the retention period began.
func (k Retention) Trim(list []Record) []Record {
	if len(list) == 0 {
		return nil
	}
	if list[0].erases() {
		rest := k.Trim(list[1:])
		if list[0].ID().Millis() < k.Now.Add(-keepErasure).UnixMilli() {
			return rest
		}
		return append(list[:1], rest...)
	}
	keep := k.Of(presence.TenantID(list[0].user()))
	if keep == 0 {
		return nil
	}
	start := k.Now.Add(-keep).UnixMilli()
	i := sort.Search(len(list), func(i int) bool { return list[i].ID().Millis() > start })
	if i > 0 && list[i-1].ID().Millis() > start-keepStart.Milliseconds() {
		i--
	}
	return list[i:]
}

// Compact rewrites a bucket's file. It adds the records in further, which come from another node, and drops the records
// that are too old, erased, damaged or duplicated.
func (l *Log) Compact(number int, further []byte, keep Retention) error {
	if err := l.checkFormat(); err != nil {
		return err
	}
	b := &l.buckets[number]
	if len(further) > 0 && !l.writable() {
		return errors.New("history: the disk is nearly full")
	}
	old, fresh := buffers.Get().(*bytes.Buffer), buffers.Get().(*bytes.Buffer)
	defer buffers.Put(old)
	defer buffers.Put(fresh)
	b.file.Lock()
	defer b.file.Unlock()
	pending, err := b.load(old)
	if err != nil {
		return err
	}
	old.Write(further)
	users := byUser(old.Bytes())
	for i := range users {
		users[i] = keep.Trim(ordered(users[i]))
	}
	fresh.Reset()
	fresh.Grow(old.Len())
	content, share := fresh.AvailableBuffer(), fairShare(users, int(l.room/2))
	for _, list := range users {
		list, _ = newest(list, share)
		content = join(content, list)
	}
	if pending+len(further) > 0 || len(content) < old.Len() {
		if err := l.replace(b.path, content); err != nil {
			return err
		}
	}
	b.size.Store(int64(len(content)))
	b.written(pending, true)
	return nil
}

// replace syncs the new file before it gets the old one's name. Otherwise a power cut could leave the bucket empty.
func (l *Log) replace(path string, content []byte) error {
	if err := l.markFormat(); err != nil {
		return err
	}
	if _, err := l.write(path+halfWritten, os.O_TRUNC, content, l.syncFile); err != nil {
		_ = os.Remove(path + halfWritten) // the file may not exist
		return err
	}
	return os.Rename(path+halfWritten, path)
}

func byUser(content []byte) (users [][]Record) {
	places := map[string]int{}
	for r := range records(content) {
		i, ok := places[string(r.user())]
		if !ok {
			i, users = len(users), append(users, nil)
			places[string(r.user())] = i
		}
		users[i] = append(users[i], r)
	}
	return users
}

// fairShare returns the limit of bytes per user at which all users fit into room. Only the largest users lose records.
func fairShare(users [][]Record, room int) int {
	sizes := make([]int, len(users))
	for i, list := range users {
		_, sizes[i] = newest(list, maxUserBytes)
	}
	sort.Ints(sizes)
	for i, size := range sizes {
		if share := room / (len(sizes) - i); size > share {
			return share
		}
		room -= size
	}
	return maxUserBytes
}
