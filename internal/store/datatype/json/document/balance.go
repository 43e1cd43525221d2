package document

import (
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// fill returns the size and capacity of a settled page: in bytes for a leaf, and otherwise in links.
func (p *page) fill() (size, capacity int) {
	if p.height == 0 {
		return len(p.text), sizes.leaf
	}
	return len(p.links), sizes.links
}

// settle encodes the in-memory edits below a page of a JSON value's B-tree, from the leaves up, and rebalances the
// tree. It splits, merges or deletes the descendants that were read, and stages their writes for Commit. The page
// itself gets its final text or links but is not staged: it may be empty or too large, which is for the caller to
// resolve. settle reports whether the page has shrunk.
func (d *Document) settle(p *page) (shrunk bool) {
	before, _ := p.fill()
	if p.height == 0 {
		const spare = 32 // for a small change
		p.text = p.appendStoredLeaf(make([]byte, 0, len(p.text)+spare))
		p.entries, p.scanned = nil, false
		return len(p.text) < before
	}
	links := make([]link, 0, 64) // on the stack
	var sparse *page             // a child that has become too small, and absorbs the next one
	for i, l := range p.links {
		// A child that was never read has not changed. It is read only to be merged into a sparse left sibling.
		if l.page == nil && sparse == nil {
			links = append(links, l)
			continue
		}
		child := d.scannedChild(p, i)
		mayMerge := d.settle(child)
		if sparse != nil {
			d.deletePage(child)
			sparse.text, sparse.links = append(sparse.text, child.text...), append(sparse.links, child.links...)
			sparse.count += child.count
			child, sparse, mayMerge = sparse, nil, true
		}
		switch size, capacity := child.fill(); {
		case size == 0:
			d.deletePage(child)
		// Merge only a page that this command has shrunk or already merged. Otherwise a write that merely passes
		// through a small page would rewrite its sibling too.
		case mayMerge && size < capacity/4 && i+1 < len(p.links):
			sparse = child
		default:
			// The first page takes over the child's ID and stored bytes, so that stage can skip it if it has not
			// changed.
			pages := child.split()
			pages[0].id, pages[0].stored = child.id, child.stored
			links = d.stagePages(links, pages)
		}
	}
	p.links = append(p.links[:0], links...)
	return len(links) < before
}

// shorten reduces the height of a JSON value's B-tree after [Document.settle], while its root has a single child. The
// child's content moves up into the root, which must keep its ID because the enclosing JSON value refers to it.
func (d *Document) shorten(root *page) {
	for len(root.links) == 1 {
		child := d.child(root, 0)
		d.deletePage(child)
		root.height, root.links, root.text = child.height, child.links, child.text
	}
	if len(root.links) == 0 {
		root.height = 0
	}
}

// stageRoot stages the write of the root page of a JSON value's B-tree, and returns the reference that the enclosing
// value stores. If the root is too large, its content moves into new levels below it, so that the root keeps its ID.
func (d *Document) stageRoot(root *page) reference {
	for pages := root.split(); len(pages) > 1; pages = root.split() {
		// The object is about to get several leaves, so it needs a stored index. Splitting does not change positions,
		// so the index can be built from the one leaf.
		if root.height == 0 && root.kind == value.Object {
			d.buildIndex(d.scan(root)).stage()
		}
		root.height, root.links, root.text = root.height+1, d.stagePages(nil, pages), nil
	}
	d.stage(subkeyName{page: root.id}, root.stored, root.encode())
	return reference{root.kind, root.id}
}

// stagePages stages the writes of B-tree pages for Commit, and appends the parent's links to them. It assigns IDs to
// new pages.
func (d *Document) stagePages(links []link, pages []*page) []link {
	for _, p := range pages {
		if p.id == 0 {
			p.id = d.newID()
		}
		d.stage(subkeyName{page: p.id}, p.stored, p.encode())
		links = append(links, link{id: p.id, count: p.count})
	}
	return links
}

// split divides an overfull B-tree page of a JSON value into new pages that are up to two thirds full, which leaves
// space for later insertions. A page that fits is returned as it is. Its edits must have been encoded by
// [Document.settle].
func (p *page) split() (pages []*page) {
	size, capacity := p.fill()
	if size <= capacity {
		return []*page{p}
	}
	// Divide evenly, so that the last page is not left nearly empty. A page has either links or text, so only one of
	// the two loops below runs.
	target := 1 + size/(1+size/(capacity*2/3))
	for links := range slices.Chunk(p.links, target) {
		sibling := &page{height: p.height, links: links}
		for _, l := range links {
			sibling.count += l.count
		}
		pages = append(pages, sibling)
	}
	cut := cutEntries
	if p.kind == value.String {
		cut = value.CutEscaped
	}
	for text := p.text; len(text) > 0; {
		end, count := cut(text, target)
		pages, text = append(pages, &page{text: text[:end], count: count}), text[end:]
	}
	return pages
}

// cutEntries finds where to split a leaf of a JSON array or object. It returns the end and the number of the whole
// entries in about the first size bytes. It stops before an entry that would overfill the leaf, but takes at least one,
// so a member whose name exceeds the capacity gets a leaf of its own.
func cutEntries(text []byte, size int) (end, count int) {
	for ; end < min(size, len(text)); count++ {
		next := min(value.EntryEnd(text, end)+1, len(text))
		if next > sizes.leaf && count > 0 {
			break
		}
		end = next
	}
	return end, count
}
