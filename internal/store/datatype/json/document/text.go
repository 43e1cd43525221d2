package document

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Text returns the canonical JSON text of the value, including its edits and whatever is stored in pages. The result
// may share memory with the document.
func (n *Node) Text() []byte {
	if n.body == nil && bytes.IndexByte(n.text, referenceMark) < 0 {
		n.doc.Spend(len(n.text))
		return slices.Clip(n.text)
	}
	return n.AppendText(nil)
}

// AppendText appends the canonical JSON text of the value to dst, including its edits and whatever is stored in pages.
func (n *Node) AppendText(dst []byte) []byte {
	d := n.doc
	// The size of the whole document is known, so dst grows once. It is clamped because it may be corrupt.
	if n == &d.root {
		const spare = 16 // for a small change, or what the caller appends
		dst = slices.Grow(dst, len(n.text)+min(max(d.pagedBytes, 0), katakv.MaxValueBytes)+spare)
	}
	if n.body == nil {
		return d.appendResolved(dst, n.text, int(n.depth))
	}
	return d.appendTree(dst, n.body.root, int(n.depth))
}

// appendResolved appends stored JSON text to dst, and replaces each reference to pages by the text of that value. depth
// is the nesting level; its limit stops a cycle of corrupt references.
func (d *Document) appendResolved(dst, text []byte, depth int) []byte {
	if depth > value.MaxDepth+1 {
		d.damaged("corrupt document: nesting too deep")
	}
	for d.Spend(len(text)); d.err == nil; {
		before, r, after, found := cutReference(text)
		if dst = append(dst, before...); !found {
			break
		}
		dst, text = d.appendTree(dst, d.readPage(r.kind, r.root), depth), after
	}
	return dst
}

func (d *Document) appendTree(dst []byte, root *page, depth int) []byte {
	return appendClosing(d.appendPage(appendOpening(dst, root.kind), root, depth+1), root.kind)
}

// appendPage appends the JSON text in all leaves below a B-tree page to dst, in order, with nested references resolved.
// The caller adds the enclosing quotes or brackets. depth is the nesting level of the JSON value, not the page's
// height.
func (d *Document) appendPage(dst []byte, p *page, depth int) []byte {
	if !d.Spend(4 * len(p.entries)) {
		return dst
	}
	if p.height == 0 {
		resolve := func(dst, text []byte) []byte { return d.appendResolved(dst, text, depth) }
		return p.appendLeaf(dst, resolve, (*Node).AppendText)
	}
	for i := range p.links {
		dst = d.appendPage(dst, d.child(p, i), depth)
	}
	return dst
}
