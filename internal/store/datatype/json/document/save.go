package document

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Prepare computes the writes for all changes, and returns the new length of the text. It writes nothing, so the caller
// can still give up. Nodes must not be used afterwards.
//
// There are no dirty flags: it encodes every page that was read, and keeps those that differ.
func (d *Document) Prepare() (size int) {
	var text []byte
	if d.paged {
		d.deleteDropped()
		text = d.root.appendStored(make([]byte, 0, len(d.root.text)))
	} else if text = d.root.text; d.root.body != nil {
		text = d.root.Text()
	}
	if !d.paged && len(text) > sizes.head {
		text = d.appendPacked(nil, text)
	}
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

// Commit writes what Prepare has computed, unless there is an error.
func (d *Document) Commit() {
	if d.err != nil {
		return
	}
	if d.clears && d.Exists() {
		d.store.ClearParts()
	}
	if len(d.staged) > 0 {
		d.writeStaged()
	}
	d.store.Set(d.size(), d.head)
}

func (d *Document) writeStaged() {
	byName := func(a, b partName) int { return cmp.Or(cmp.Compare(a.page, b.page), cmp.Compare(a.bucket, b.bucket)) }
	for _, name := range slices.SortedFunc(maps.Keys(d.staged), byName) {
		if data := d.staged[name]; data != nil {
			d.store.SetPart(name.encode(), data)
		} else {
			d.store.DeletePart(name.encode())
		}
	}
}

// stage buffers the write of a subkey for Commit, or its deletion if data is nil. old is the stored value. It is only
// needed for pages: to skip unchanged ones, and to keep pagedBytes right.
func (d *Document) stage(name partName, old, data []byte) {
	if data != nil && bytes.Equal(old, data) {
		return
	}
	if d.staged == nil {
		d.staged = map[partName][]byte{}
	}
	d.staged[name] = data
	d.pagedBytes += partBytes(data) - partBytes(old)
}

// deleteDropped deletes the pages of removed values. It follows the stored pages, so it must precede other writes.
func (d *Document) deleteDropped() {
	for i := 0; i < len(d.dropped) && d.err == nil; i++ {
		r := d.dropped[i]
		if _, deleted := d.staged[partName{page: r.root}]; deleted { // it lies within another dropped value
			continue
		}
		root := d.readPage(r.kind, r.root)
		if x := d.storedIndex(root); x != nil {
			x.deleteFrom(0)
		}
		d.deleteTree(root)
	}
}

func (d *Document) deleteTree(p *page) {
	d.deletePage(p)
	d.drop(p.text)
	for i := range p.links {
		d.deleteTree(d.child(p, i))
	}
}

func (d *Document) deletePage(p *page) { d.stage(partName{page: p.id}, p.stored, nil) }

// appendStored appends the value as its container stores it, and stages its pages.
func (n *Node) appendStored(dst []byte) []byte {
	d := n.doc
	if n.body == nil || d.err != nil {
		return d.appendPacked(dst, n.text)
	}
	root := n.body.root
	if root.id == 0 {
		return d.spill(appendClosing(root.appendStoredLeaf(appendOpening(dst, root.kind)), root.kind), len(dst))
	}
	d.settle(root)
	d.shorten(root)
	if x := n.body.index; x != nil && root.height > 0 {
		x.stage()
	} else if x != nil {
		x.deleteFrom(0)
	}
	if root.height == 0 && len(root.text) <= sizes.inline/2 {
		d.deletePage(root)
		return appendClosing(append(appendOpening(dst, root.kind), root.text...), root.kind)
	}
	return d.stageRoot(root).append(dst)
}

func (p *page) appendStoredLeaf(dst []byte) []byte {
	return p.appendLeaf(dst, func(dst, text []byte) []byte { return append(dst, text...) }, (*Node).appendStored)
}

// appendSpilled appends a text, and moves its large values to new pages. It works from the inside out in one pass, so
// the containers around a large value stay inline if the rest of them is small.
func (d *Document) appendPacked(dst, text []byte) []byte {
	if len(text) <= sizes.inline {
		return append(dst, text...)
	}
	var open []int // where the unfinished containers begin in dst
	dst = slices.Grow(dst, len(text))
	for i := 0; i < len(text) && d.err == nil; i++ {
		switch b := text[i]; {
		case b == '"':
			start, end := len(dst), value.StringEnd(text, i)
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

// spill replaces the string, array or object in dst[start:] by a reference to new pages, if it is large.
func (d *Document) spill(dst []byte, start int) []byte {
	text := dst[start:]
	if len(text) <= sizes.inline {
		return dst
	}
	root := &page{id: d.newID(), kind: value.KindOf(text), text: value.Inside(text)}
	if root.kind != value.String {
		text[len(text)-1], root.text = ',', text[1:]
	}
	return d.stageRoot(root).append(dst[:start])
}

func (d *Document) newID() pageID {
	d.lastID++
	return d.lastID
}
