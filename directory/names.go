package directory

import (
	"iter"
	"math/bits"
	"slices"
)

const (
	blockSize = 64 // the bits of slots
	minBlock  = 16 // a block with fewer entries is dissolved, unless it is the only one
)

// slots is a set of the entries of a block. Bit i stands for the entry i.
type slots uint64

func (s slots) count() int { return bits.OnesCount64(uint64(s)) }

// each yields the indexes in ascending order.
func (s slots) each(yield func(int) bool) {
	for s != 0 && yield(bits.TrailingZeros64(uint64(s))) {
		s &= s - 1
	}
}

// block is a run of entries in name order, with an index of them. For each mark it has the entries that bear it, so
// one AND tests a mark of all entries, and reads none of them.
type block struct {
	entries [blockSize]*entry
	owner   uint64 // see nameList
	size    int
	marked  [markCount]slots
}

func (b *block) all() slots { return 1<<b.size - 1 }

func (b *block) last() *entry { return b.entries[b.size-1] }

// search returns the index of the first entry that is not before e.
func (b *block) search(e *entry) int {
	i, _ := slices.BinarySearchFunc(b.entries[:b.size], e, func(have, e *entry) int {
		if have.before(e) {
			return -1
		}
		return 1
	})
	return i
}

func (b *block) insert(e *entry) {
	at := b.search(e)
	copy(b.entries[at+1:], b.entries[at:b.size])
	b.entries[at] = e
	b.size++
	moved := ^slots(0) << at
	for m := range b.marked {
		b.marked[m] += b.marked[m] & moved // adding bits to themselves moves them up by one
	}
	for _, m := range e.appendMarks(make([]mark, 0, 512)) {
		b.marked[m] |= 1 << at
	}
}

func (b *block) remove(e *entry) {
	at := b.search(e)
	b.size = len(slices.Delete(b.entries[:b.size], at, at+1))
	moved := ^slots(0) << at
	for m := range b.marked {
		b.marked[m] = b.marked[m]&^moved | b.marked[m]>>1&moved
	}
}

// split moves the second half of a full block into a new one.
func (b *block) split() *block {
	const half = blockSize / 2
	second := &block{owner: b.owner, size: half}
	copy(second.entries[:], b.entries[half:])
	clear(b.entries[half:])
	b.size = half
	for m := range b.marked {
		second.marked[m] = b.marked[m] >> half
		b.marked[m] &= 1<<half - 1
	}
	return second
}

// cutOwn removes the block's entries from the front of a list in name order, and returns them. It reads none of them.
func (b *block) cutOwn(list []*entry) (own slots, rest []*entry) {
	for i, e := range b.entries[:b.size] {
		if len(list) > 0 && list[0] == e {
			own |= 1 << i
			list = list[1:]
		}
	}
	return own, list
}

// nameList is the list of all people by name. Snapshots share its blocks, so a list copies a block before it changes it.
type nameList struct {
	blocks tree[listedBlock]
	owner  uint64 // the number of forks that led to this list; only the blocks that it has made have the same
}

// listedBlock is a block under its last entry.
type listedBlock struct {
	key   *entry
	block *block
}

func newNameList() nameList {
	return nameList{blocks: newTree(func(a, b listedBlock) bool { return a.key.before(b.key) })}
}

// fork returns a copy of l that may be changed.
func (l *nameList) fork() nameList { return nameList{fork(l.blocks), l.owner + 1} }

// from yields the blocks, each with its entries that are not before pivot.
func (l *nameList) from(pivot *entry) iter.Seq2[*block, slots] {
	return func(yield func(*block, slots) bool) {
		first := true
		for item := range l.blocks.Ascend(listedBlock{key: pivot}) {
			rest := item.block.all()
			if first {
				rest &= ^slots(0) << item.block.search(pivot)
				first = false
			}
			if !yield(item.block, rest) {
				return
			}
		}
	}
}

// ascend yields the entries that are not before pivot.
func (l *nameList) ascend(pivot *entry) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for b, rest := range l.from(pivot) {
			for i := range rest.each {
				if !yield(b.entries[i]) {
					return
				}
			}
		}
	}
}

func (l *nameList) all() iter.Seq[*entry] { return l.ascend(&entry{}) }

// add takes an entry whose user is not in the list.
func (l *nameList) add(e *entry) {
	item, found := l.blocks.Seek(listedBlock{key: e})
	if !found {
		// The entry becomes the last of all.
		item, found = l.blocks.Back()
	}
	if !found {
		b := &block{owner: l.owner}
		b.insert(e)
		l.list(b)
		return
	}
	b := l.writable(item.block)
	b.insert(e)
	if b.size < blockSize {
		l.replace(item, b)
		return
	}
	second := b.split()
	l.replace(item, second)
	l.list(b)
}

// remove takes an entry that is in the list.
func (l *nameList) remove(e *entry) {
	item, _ := l.blocks.Seek(listedBlock{key: e})
	b := l.writable(item.block)
	b.remove(e)
	if b.size >= minBlock || b.size > 0 && l.blocks.Len() == 1 {
		l.replace(item, b)
		return
	}
	// A block takes the same memory however few entries it has.
	l.blocks.Delete(item)
	for _, other := range b.entries[:b.size] {
		l.add(other)
	}
}

func (l *nameList) writable(b *block) *block {
	if b.owner == l.owner {
		return b
	}
	own := *b
	own.owner = l.owner
	return &own
}

func (l *nameList) list(b *block) { l.blocks.Set(listedBlock{b.last(), b}) }

func (l *nameList) replace(old listedBlock, b *block) {
	if old.key != b.last() {
		l.blocks.Delete(old)
	} else if old.block == b {
		return
	}
	l.list(b)
}
