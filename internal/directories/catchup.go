package directories

import (
	"context"
	"maps"
	"slices"

	"rollcall/messages"
)

const (
	// maxRounds is the maximum number of passes in which a catch-up fetches buckets that changed while it ran.
	maxRounds = 16
	// bucketsPerRequest limits the buckets in one request, because serving it blocks the other member's writes.
	bucketsPerRequest = 64
)

// catchUp fetches and merges the rows of a tenant that a member has and this node lacks.
func (s *Service) catchUp(t *tenant, member string) error {
	ctx, cancel := context.WithTimeout(s.ctx, catchUpTimeout)
	defer cancel()
	if err := t.fetching.lock(ctx); err != nil {
		return err
	}
	defer t.fetching.unlock()
	f := &fetch{service: s, tenant: t, member: member, covered: map[uint32]uint64{}, fetched: map[uint32][]uint64{}}
	for range maxRounds {
		differing, err := f.differing()
		if err != nil {
			return err
		}
		if len(differing) == 0 {
			break
		}
		for part := range slices.Chunk(differing, bucketsPerRequest) {
			if err := f.buckets(part); err != nil {
				return err
			}
		}
	}
	return s.receive(s.ctx, t, f.rows)
}

// fetch is the state of one catch-up.
type fetch struct {
	service *Service
	tenant  *tenant
	member  string
	covered map[uint32]uint64   // by bucket: the member's checksum when this node last had all the member's rows of that bucket
	fetched map[uint32][]uint64 // by bucket, the hashes of the rows fetched so far
	rows    []*messages.Row     // fetched and not merged yet
}

// differing returns the buckets (hash ranges of rows) in which the member may have rows that this node lacks.
func (f *fetch) differing() (numbers []uint32, err error) {
	s, t := f.service, f.tenant
	theirs, err := ask[*messages.DirectoryBuckets](s, f.member, &messages.ListDirectoryBuckets{Tenant: t.id[:]})
	if err != nil {
		return nil, err
	}
	if err := t.writing.lock(s.ctx); err != nil {
		return nil, err
	}
	defer t.writing.unlock()
	for _, b := range slices.Sorted(maps.Keys(theirs.Sums)) {
		if sum := theirs.Sums[b]; sum == t.sums[b] {
			f.covered[b] = sum
		} else if sum != f.covered[b] {
			numbers = append(numbers, b)
		}
	}
	return numbers, nil
}

// buckets fetches the missing rows of some buckets.
func (f *fetch) buckets(numbers []uint32) error {
	var pending []*messages.FetchDirectoryRows_Bucket
	for _, number := range numbers {
		b := &messages.FetchDirectoryRows_Bucket{Number: number, Have: slices.Clone(f.fetched[number])}
		err := f.service.cfg.Store.Rows(bucketPrefix(f.tenant.id, number), func(r *messages.Row) error {
			b.Have = append(b.Have, hashRow(r.Key, r.Version, r.Origin))
			return nil
		})
		if err != nil {
			return err
		}
		pending = append(pending, b)
	}
	for len(pending) > 0 {
		page, err := ask[*messages.DirectoryRows](f.service, f.member, &messages.FetchDirectoryRows{Tenant: f.tenant.id[:], Buckets: pending})
		if err != nil {
			return err
		}
		if pending, err = f.take(page, pending); err != nil {
			return err
		}
	}
	return nil
}

// take keeps the rows of an answer, and returns the buckets that remain to be asked for. It merges photos at once,
// because those of a whole tenant may not fit into memory.
func (f *fetch) take(page *messages.DirectoryRows, asked []*messages.FetchDirectoryRows_Bucket) (rest []*messages.FetchDirectoryRows_Bucket, err error) {
	if len(page.Sums) > len(asked) || len(page.Sums)+len(page.Rows) == 0 {
		return nil, errMalformed
	}
	for i, sum := range page.Sums {
		f.covered[asked[i].Number] = sum
	}
	rest = asked[len(page.Sums):]
	var photos []*messages.Row
	for _, r := range page.Rows {
		if !belongs(r.GetKey(), f.tenant.id) {
			return nil, errMalformed
		}
		number, hash := bucketOf(r.Key), hashRow(r.Key, r.Version, r.Origin)
		f.fetched[number] = append(f.fetched[number], hash)
		if len(rest) > 0 && number == rest[0].Number {
			rest[0].Have = append(rest[0].Have, hash)
		}
		if len(r.Attachment) > 0 {
			photos = append(photos, r)
		} else {
			f.rows = append(f.rows, r)
		}
	}
	return rest, f.service.receive(f.service.ctx, f.tenant, photos)
}
