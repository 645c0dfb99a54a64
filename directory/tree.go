package directory

import (
	"iter"

	"github.com/tidwall/btree/v2"
)

// tree is a sorted set. It is an interface to keep the library's generic type out of Snapshot: the compiler would
// instantiate it again in each package that mentions a Snapshot, which takes seconds each time.
type tree[T any] interface {
	Len() int
	Front() (T, bool)
	Back() (T, bool)
	Seek(from T) (T, bool)
	Lookup(key T) (T, bool)
	Set(item T) (T, bool)
	Delete(key T) (T, bool)
	All() iter.Seq[T]
	Ascend(from T) iter.Seq[T]
}

func newTree[T any](less func(a, b T) bool) tree[T] {
	return btree.NewTableOptions(btree.TableOptions[T]{Less: less})
}

// fork returns a copy-on-write copy of t. The tree's Clone method writes to its receiver, which readers may be using, so
// fork calls it on a shallow copy of t.
func fork[T any](t tree[T]) tree[T] {
	shallow := *t.(*btree.Table[T])
	return shallow.Clone()
}
