package directory

import "github.com/tidwall/btree"

// tree is a sorted set. It is an interface to keep the library's generic type out of Snapshot: the compiler would
// instantiate it again in each package that mentions a Snapshot, which takes seconds each time.
type tree[T any] interface {
	Len() int
	Min() (T, bool)
	Get(key T) (T, bool)
	Set(item T) (T, bool)
	Delete(key T) (T, bool)
	Scan(each func(T) bool)
	Ascend(from T, each func(T) bool)
	Walk(each func([]T) bool)
}

func newTree[T any](less func(a, b T) bool) tree[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// fork returns a copy-on-write copy of t. The tree's Copy method writes to its receiver, which readers may be using, so
// fork calls it on a shallow copy of t.
func fork[T any](t tree[T]) tree[T] {
	shallow := *t.(*btree.BTreeG[T])
	return shallow.Copy()
}
