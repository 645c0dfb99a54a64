package limit

// Page fills a message, or one write, by the bytes that go into it. An item too
// large for a page has one to itself.
type Page struct {
	Room int // bytes
	Used int // of them
}

// Fits tells whether there is room for one thing more. False: the page is full,
// and the thing is the first of the next one.
func (p *Page) Fits(size int) bool { return p.Used <= 0 || size <= p.Room-p.Used }

// Take makes room for one thing more if it fits.
func (p *Page) Take(size int) bool {
	if !p.Fits(size) {
		return false
	}
	p.Used += size
	return true
}

// Pages cuts a list into pages, which share its memory. An empty one has none.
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
