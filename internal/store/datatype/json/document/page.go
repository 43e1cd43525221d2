package document

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// page is a node of the B-tree of one string, array or object. An inline value has a single leaf without an ID. In
// memory a page may have any size; [Document.Prepare] splits and merges pages.
type page struct {
	id     pageID
	kind   value.Kind
	height uint8 // zero for a leaf
	// count is the number of entries below the page, or of a string's bytes without escapes. For a leaf, count and
	// entries are valid once scanned is set.
	scanned bool
	count   int
	stored  []byte // the encoded page as it was read

	links   []link
	text    []byte
	entries []entry
}

// link leads to a child page, which is nil until it is read.
type link struct {
	id    pageID
	count int
	page  *page
}

// entry is an element or a member: its node if it has one, and otherwise a range of the leaf's text.
type entry struct {
	start, end int32
	node       *Node
}

// readPage reads and decodes a page of the B-tree that stores a large JSON string, array or object. Its first byte is
// the height. A leaf then has JSON text, and an inner page the ID and entry count of each child. After an error, which
// is recorded in the document, it returns an empty leaf.
func (d *Document) readPage(kind value.Kind, id pageID) *page {
	p := &page{id: id, kind: kind, stored: d.read(subkeyName{page: id})}
	if d.err != nil {
		return p
	}
	data := p.stored[1:]
	if p.height = p.stored[0]; p.height == 0 {
		p.text = slices.Clip(data)
		return p
	}
	p.links = make([]link, 0, len(data)/3) // most IDs take two bytes
	for len(data) > 0 {
		child, n := binary.Uvarint(data)
		count, m := binary.Uvarint(data[max(n, 0):])
		if n <= 0 || m <= 0 || count == 0 || count > katakv.MaxValueBytes {
			break
		}
		p.links, data = append(p.links, link{id: pageID(child), count: int(count)}), data[n+m:]
		p.count += int(count)
	}
	if len(data) > 0 || p.count == 0 || p.count > katakv.MaxValueBytes || p.height > maxHeight {
		d.damaged("corrupt B-tree page: malformed inner page")
		return &page{kind: kind}
	}
	return p
}

func (p *page) encode() []byte {
	data := append(make([]byte, 0, 1+len(p.text)+4*len(p.links)), p.height)
	for _, l := range p.links {
		data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(l.id)), uint64(l.count))
	}
	return append(data, p.text...)
}

// child returns the i-th child of an inner B-tree page, and reads it on first use. It does not parse the entries of a
// leaf. A child must be exactly one level lower, which keeps corrupt links from forming a cycle; otherwise it is
// reported as corrupt and replaced by an empty leaf.
func (d *Document) child(p *page, i int) *page {
	l := &p.links[i]
	if l.page == nil {
		if l.page = d.readPage(p.kind, l.id); l.page.height != p.height-1 {
			d.damaged("corrupt B-tree page: height does not match its parent")
			l.page = &page{kind: p.kind}
		}
	}
	return l.page
}

// scannedChild returns the i-th child of an inner B-tree page, with the entries of a leaf parsed. It reports corruption
// unless the child's count equals that in the parent's link, on which lookups by position rely.
func (d *Document) scannedChild(p *page, i int) *page {
	child := d.scan(d.child(p, i))
	if child.count != p.links[i].count {
		d.damaged("corrupt B-tree page: entry count does not match its parent")
	}
	return child
}

// scan parses a leaf of a JSON value's B-tree on first use, and returns p. It finds the boundaries of the array
// elements or object members, or counts the unescaped bytes of a string. Inner pages need no parsing.
func (d *Document) scan(p *page) *page {
	if p.height > 0 || p.scanned || !d.Spend(len(p.text)) {
		return p
	}
	if p.scanned = true; p.kind == value.String {
		_, p.count = value.CutEscaped(p.text, len(p.text))
		return p
	}
	ends := make([]int32, 0, 128) // mostly on the stack, so that the entries are allocated once
	for i := 0; i < len(p.text); i++ {
		i = value.EntryEnd(p.text, i)
		ends = append(ends, int32(i))
	}
	if d.Allocate(entryWork * len(ends)) {
		p.entries, p.count = make([]entry, len(ends)), len(ends)
		start := int32(0)
		for i, end := range ends {
			p.entries[i].start, p.entries[i].end, start = start, end, end+1
		}
	}
	return p
}

// seek descends from p to the leaf that holds the position at, which may be the end, and returns the position within
// that leaf. It adds growth to every count on the way, so the caller must then add that many entries (bytes, for a
// string) to the leaf, or remove them if growth is negative. The leaf is nil after an error.
func (d *Document) seek(p *page, at, growth int) (leaf *page, offset int) {
	for d.err == nil {
		if p.count += growth; p.height == 0 {
			return p, at
		}
		i := 0
		for ; i < len(p.links)-1 && at >= p.links[i].count; i++ {
			at -= p.links[i].count
		}
		d.Spend(i)
		// scannedChild checks the child's count against the link's, so the link must change only afterwards.
		child := d.scannedChild(p, i)
		p.links[i].count += growth
		p = child
	}
	return nil, 0
}

// cut removes the array elements at the positions [from, to) below a B-tree page, in memory, and lowers the counts on
// the way. The pages of removed values are scheduled for deletion. Pages that become empty stay in the tree until
// [Document.settle] rebalances it.
func (d *Document) cut(p *page, from, to int) {
	if !d.Spend(len(p.links) + len(p.entries)/4) {
		return
	}
	if p.count -= to - from; p.height == 0 {
		for _, e := range p.entries[from:to] {
			if e.node != nil {
				d.drop(e.node.text)
			} else {
				d.drop(p.text[e.start:e.end])
			}
		}
		p.entries = slices.Delete(p.entries, from, to)
		return
	}
	for i := 0; i < len(p.links) && to > 0; i++ {
		count := p.links[i].count
		if first, end := max(from, 0), min(to, count); first < end {
			d.cut(d.scannedChild(p, i), first, end)
			p.links[i].count -= end - first
		}
		from, to = from-count, to-count
	}
}

// drop schedules the pages of a value for deletion.
func (d *Document) drop(text []byte) {
	for r := range references(text) {
		d.dropped = append(d.dropped, r)
	}
}

// hasName reports whether a leaf's i-th member has a quoted name.
func (p *page) hasName(i int, name []byte) bool {
	if n := p.entries[i].node; n != nil {
		return bytes.Equal(n.name, name)
	}
	return bytes.HasPrefix(p.text[p.entries[i].start:], name)
}

// appendLeaf appends the current content of a leaf of a JSON value to dst, with a comma after each entry. It calls text
// for unchanged stored text, and node for the value of an entry that has a node and so may have been edited. These
// callbacks decide whether references to pages are kept, for storing, or resolved, for a reply.
func (p *page) appendLeaf(dst []byte, text func(dst, text []byte) []byte, node func(*Node, []byte) []byte) []byte {
	if !p.scanned || p.kind == value.String {
		return text(dst, p.text)
	}
	for rest := p.entries; len(rest) > 0; dst = append(dst, ',') {
		e := rest[0]
		if rest = rest[1:]; e.node == nil {
			// Untouched entries that are adjacent in the stored text are copied as one run.
			for ; len(rest) > 0 && rest[0].node == nil && rest[0].start == e.end+1; rest = rest[1:] {
				e.end = rest[0].end
			}
			dst = text(dst, p.text[e.start:e.end])
			continue
		}
		if p.kind == value.Object {
			dst = append(text(dst, e.node.name), ':')
		}
		dst = node(e.node, dst)
	}
	return dst
}
