package limit

// Page counts the bytes of the items that go into one message or write. An item that is larger than Room gets a page of
// its own.
type Page struct {
	Room int // capacity in bytes
	Used int // bytes taken so far
}

// Fits reports whether an item of the given size can be added. An empty page accepts any item.
func (p *Page) Fits(size int) bool { return p.Used <= 0 || size <= p.Room-p.Used }

// Take adds an item of the given size if it fits, and reports whether it did.
func (p *Page) Take(size int) bool {
	if !p.Fits(size) {
		return false
	}
	p.Used += size
	return true
}

// Pages splits list into pages of at most room bytes. The pages are subslices of list. An empty list has no pages.
func Pages[T any](room int, list []T, size func(T) int) (pages [][]T) {
	for len(list) > 0 {
		n, page := 0, Page{Room: room}
		for n < len(list) && page.Take(size(list[n])) {
			n++
		}
		pages, list = append(pages, list[:n:n]), list[n:]
	}
	return pages
}
