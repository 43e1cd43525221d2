package document

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Prepare computes the writes for all in-memory edits of a JSON document, and returns the new length of its text. It
// writes nothing, so the caller can still reject the command before Commit. Nodes must not be used afterwards.
//
// There are no dirty flags: it encodes every page that was read, and keeps those that differ.
func (d *Document) Prepare() (size int) {
	// A paged document is encoded from the root down, staging the pages that have changed. Any other document,
	// including one whose root was just replaced, is entirely in memory: it is paged only if it has outgrown the head.
	var text []byte
	if d.paged {
		d.deleteDropped()
		text = d.root.appendStored(make([]byte, 0, len(d.root.text)))
	} else if text = d.root.text; d.root.body != nil {
		text = d.root.Text()
	}
	if !d.paged && len(text) > sizes.head {
		text = d.appendSpilled(nil, text)
	}
	// A text without references needs no pages. It becomes the head as it is, and Commit deletes any old subkeys.
	if d.root.text, d.head = text, text; bytes.IndexByte(text, referenceMark) < 0 {
		d.clears, d.staged, d.pagedBytes = d.clears || d.paged, nil, 0
	} else {
		d.head = append(binary.AppendUvarint([]byte{pagedHead}, uint64(d.lastID)), text...)
	}
	if d.pagedBytes < 0 {
		d.damaged("corrupt document: stored size does not match the pages")
	}
	return d.size()
}

func (d *Document) size() int { return textBytes(d.root.text) + d.pagedBytes }

// Commit writes the head and the subkeys that Prepare has computed for a JSON document, unless there is an error.
func (d *Document) Commit() {
	if d.err != nil {
		return
	}
	// A deleted document needs no ClearSubkeys: setting an empty head deletes the key with all its subkeys.
	if d.clears && d.Exists() {
		d.store.ClearSubkeys()
	}
	if len(d.staged) > 0 {
		d.writeStaged()
	}
	d.store.Set(d.size(), d.head)
}

// writeStaged writes the staged subkeys in sorted order, so that the command's effects do not depend on map iteration.
func (d *Document) writeStaged() {
	byName := func(a, b subkeyName) int { return cmp.Or(cmp.Compare(a.page, b.page), cmp.Compare(a.bucket, b.bucket)) }
	for _, name := range slices.SortedFunc(maps.Keys(d.staged), byName) {
		if data := d.staged[name]; data != nil {
			d.store.SetSubkey(name.encode(), data)
		} else {
			d.store.DeleteSubkey(name.encode())
		}
	}
}

// stage buffers the write of a JSON document's page or index bucket for Commit, or its deletion if data is nil. old is
// the stored value. It is only needed for pages: to skip unchanged ones, and to update pagedBytes, the length of the
// text in pages.
func (d *Document) stage(name subkeyName, old, data []byte) {
	if data != nil && bytes.Equal(old, data) {
		return
	}
	if d.staged == nil {
		d.staged = map[subkeyName][]byte{}
	}
	d.staged[name] = data
	d.pagedBytes += subkeyTextBytes(data) - subkeyTextBytes(old)
}

// deleteDropped stages the deletion of the pages and indexes of values that were removed or replaced. It must run
// before any other write is staged, because it has to follow the references as they are stored.
func (d *Document) deleteDropped() {
	// dropped grows during the loop: deleteTree adds the references that it finds in leaves.
	for i := 0; i < len(d.dropped) && d.err == nil; i++ {
		r := d.dropped[i]
		if _, deleted := d.staged[subkeyName{page: r.root}]; deleted { // it lies within another dropped value
			continue
		}
		root := d.readPage(r.kind, r.root)
		if x := d.storedIndex(root); x != nil {
			x.deleteFrom(0)
		}
		d.deleteTree(root)
	}
}

// deleteTree stages the deletion of a page and all pages below it. It adds the references in its leaves to dropped.
func (d *Document) deleteTree(p *page) {
	d.deletePage(p)
	d.drop(p.text)
	for i := range p.links {
		d.deleteTree(d.child(p, i))
	}
}

func (d *Document) deletePage(p *page) { d.stage(subkeyName{page: p.id}, p.stored, nil) }

// appendStored appends the form in which the value's container stores it: its text if the value is small, or a
// reference to its B-tree of pages. It stages the writes of that tree and of all values within it. It consumes the
// in-memory pages, so it must be called at most once for a node.
func (n *Node) appendStored(dst []byte) []byte {
	d := n.doc
	// If the value was never opened, nothing within it was edited, and the references in its text are still valid. But
	// the text may be new and large.
	if n.body == nil || d.err != nil {
		return d.appendSpilled(dst, n.text)
	}
	root := n.body.root
	// An inline value has no page ID. It is encoded from its entries, and moves to pages if it has grown too large.
	if root.id == 0 {
		return d.spill(appendClosing(root.appendStoredLeaf(appendOpening(dst, root.kind)), root.kind), len(dst))
	}
	// The value has pages. Rebalance them first: the height of the tree decides the next two steps.
	d.settle(root)
	d.shorten(root)
	// Invariant: an object has a stored index exactly if its root is an inner page; storedIndex relies on that. So a
	// tree that has shrunk to one leaf loses its index. If stageRoot has to split that leaf, it builds a new one.
	if x := n.body.index; x != nil && root.height > 0 {
		x.stage()
	} else if x != nil {
		x.deleteFrom(0)
	}
	// A value moves to pages above sizes.inline, but back only at half of that, so that one near the limit does not
	// move with every change.
	if root.height == 0 && len(root.text) <= sizes.inline/2 {
		d.deletePage(root)
		return appendClosing(append(appendOpening(dst, root.kind), root.text...), root.kind)
	}
	return d.stageRoot(root).append(dst)
}

func (p *page) appendStoredLeaf(dst []byte) []byte {
	return p.appendLeaf(dst, func(dst, text []byte) []byte { return append(dst, text...) }, (*Node).appendStored)
}

// appendSpilled appends JSON text to dst, but moves each large string, array or object in it to new pages and appends a
// reference instead. It works from the inside out in one pass, so the containers around a large value stay inline if
// the rest of them is small.
func (d *Document) appendSpilled(dst, text []byte) []byte {
	if len(text) <= sizes.inline {
		return append(dst, text...)
	}
	var open []int // where the unfinished containers begin in dst
	dst = slices.Grow(dst, len(text))
	for i := 0; i < len(text) && d.err == nil; i++ {
		switch b := text[i]; {
		case b == '"':
			start, end := len(dst), value.StringEnd(text, i)
			// A string before a colon is a member name, which always stays inline.
			if dst, i = append(dst, text[i:end]...), end-1; end == len(text) || text[end] != ':' {
				dst = d.spill(dst, start)
			}
		case b == '[' || b == '{':
			open, dst = append(open, len(dst)), append(dst, b)
		case (b == ']' || b == '}') && len(open) > 0:
			dst, open = d.spill(append(dst, b), open[len(open)-1]), open[:len(open)-1]
		default:
			dst = append(dst, b)
		}
	}
	return dst
}

// spill moves the JSON string, array or object in dst[start:] to new pages if it is too large to stay inline. It stages
// those pages for Commit, and replaces the value in dst by a reference to them.
func (d *Document) spill(dst []byte, start int) []byte {
	text := dst[start:]
	if len(text) <= sizes.inline {
		return dst
	}
	root := &page{id: d.newID(), kind: value.KindOf(text), text: value.Inside(text)}
	// In a leaf every entry ends with a comma, so the closing bracket becomes one.
	if root.kind != value.String {
		text[len(text)-1], root.text = ',', text[1:]
	}
	// root.text aliases dst. stageRoot copies it before the reference overwrites it.
	return d.stageRoot(root).append(dst[:start])
}

func (d *Document) newID() pageID {
	d.lastID++
	return d.lastID
}
