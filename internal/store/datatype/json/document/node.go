package document

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Node is a value in a document. Every way to a value leads to the same Node, which stays valid when other values
// change. Changes within a value that was replaced or removed have no effect.
//
// All texts are canonical, and member names are quoted. Slices that are passed in or returned must not be changed.
type Node struct {
	doc    *Document
	parent *Node
	// text is the value as it was read or set, and may contain references. Once the value is opened, body has its
	// current content.
	name, text []byte
	body       *body
	position   int32 // in the parent, when the node was last looked up
	depth      uint8 // the number of containers around it
	mark       mark
}

// body is the content of a string, array or object once it has been opened for lookups or edits.
type body struct {
	root  *page
	index *index // nil for arrays, strings and small objects
}

// Kind returns the type of the value.
func (n *Node) Kind() value.Kind { return kindOf(n.text) }

func kindOf(text []byte) value.Kind {
	if isReference(text) {
		_, r, _, _ := cutReference(text)
		return r.kind
	}
	return value.KindOf(text)
}

// Name returns the name of a member, and nil for other values.
func (n *Node) Name() []byte { return n.name }

// open returns the root page of a JSON string, array or object, through which its content is looked up and edited. The
// first call reads the page if the value is stored in pages. An inline value gets a single leaf in memory, so that
// callers treat both alike.
func (n *Node) open() *page {
	if n.body != nil {
		return n.body.root
	}
	d := n.doc
	// Valid documents are never this deep, but corrupt references could form a cycle.
	if n.depth > value.MaxDepth {
		d.damaged("corrupt document: nesting too deep")
	}
	n.body = &body{}
	d.Allocate(pageWork)
	if isReference(n.text) {
		_, r, _, _ := cutReference(n.text)
		n.body.root = d.readPage(r.kind, r.root)
		n.body.index = d.storedIndex(n.body.root)
	} else {
		n.body.root = &page{kind: n.Kind(), text: value.Inside(n.text)}
	}
	return d.scan(n.body.root)
}

// Len returns the number of elements of an array, members of an object, or bytes of a string, and otherwise zero.
func (n *Node) Len() int {
	if kind := n.Kind(); kind != value.String && !kind.IsContainer() {
		return 0
	}
	return n.open().count
}

// At returns the array element or object member at a position below Len. After an error it returns a detached null
// value, so that callers need no check.
func (n *Node) At(position int) *Node {
	leaf, i := n.doc.seek(n.open(), position, 0)
	if leaf == nil {
		return n.newChild(nil, []byte("null"))
	}
	return n.nodeAt(leaf, i, position)
}

func (n *Node) newChild(name, text []byte) *Node {
	n.doc.Allocate(nodeWork)
	return &Node{doc: n.doc, parent: n, name: name, text: text, depth: n.depth + 1}
}

// nodeAt returns the node for the i-th entry of a leaf, and records its position within n. The node is created once and
// cached, so that all lookups of a value see the same edits.
func (n *Node) nodeAt(leaf *page, i, position int) *Node {
	e := &leaf.entries[i]
	if e.node == nil {
		e.node = n.newChild(leaf.splitEntry(i))
	}
	e.node.position = int32(position)
	return e.node
}

// splitEntry returns the quoted name and the value text of the i-th entry in a leaf of a JSON object or array. The name
// is nil for an array element. An entry that has a node is taken from there, because it may have been added or replaced
// since the leaf was read.
func (p *page) splitEntry(i int) (name, text []byte) {
	e := p.entries[i]
	if e.node != nil {
		return e.node.name, e.node.text
	}
	if text = p.text[e.start:e.end:e.end]; p.kind != value.Object {
		return nil, text
	}
	end := value.StringEnd(text, 0)
	return text[:end], text[min(end+1, len(text)):]
}

// Children yields the elements or members in order, and nothing for a scalar. None may be added or removed meanwhile.
func (n *Node) Children(yield func(*Node) bool) {
	if n.Kind().IsContainer() {
		n.walk(0, n.Len(), nil, yield)
	}
}

// Containers yields the children that are arrays or objects.
func (n *Node) Containers(yield func(*Node) bool) {
	if n.Kind().IsContainer() {
		n.walk(0, n.Len(), func(text []byte) bool { return kindOf(text).IsContainer() }, yield)
	}
}

// walk yields the children of a JSON array or object at the positions [from, to), one leaf at a time. If wanted is not
// nil, children whose text it rejects are skipped without allocating a node. The walk ends early when the command's
// work limit is exceeded.
func (n *Node) walk(from, to int, wanted func(text []byte) bool, yield func(*Node) bool) {
	for from < to {
		leaf, i := n.doc.seek(n.open(), from, 0)
		if leaf == nil {
			return
		}
		for ; i < len(leaf.entries) && from < to; i, from = i+1, from+1 {
			name, text := leaf.splitEntry(i)
			if !n.doc.Spend(entryWork+len(name)) || (wanted == nil || wanted(text)) && !yield(n.nodeAt(leaf, i, from)) {
				return
			}
		}
	}
}

// Member returns the member of a JSON object with a quoted name; nil if there is none, or n is not an object. A large
// object is searched through its hash index, and a small one linearly.
func (n *Node) Member(name []byte) *Node {
	if n.Kind() != value.Object {
		return nil
	}
	root := n.open()
	// An object without a stored index may have grown large during this command. A temporary index keeps repeated
	// lookups from taking quadratic time.
	if n.body.index == nil && root.count > maxUnindexed {
		n.body.index = n.doc.buildIndex(root)
	}
	if n.body.index != nil {
		for position := range n.body.index.candidates(name) {
			if member := n.At(position); bytes.Equal(member.name, name) {
				return member
			}
		}
		return nil
	}
	if n.doc.Spend(len(root.entries) * (4 + len(name)/16)) {
		for i := range root.entries {
			if root.hasName(i, name) {
				return n.nodeAt(root, i, i)
			}
		}
	}
	return nil
}

// Find returns the position of the first element in [from, to) of a JSON array that equals a literal, or -1.
func (n *Node) Find(literal *Node, from, to int) int {
	kind, position := literal.Kind(), -1
	// The first function rejects elements by their text, without allocating nodes. Strings and containers may be stored
	// in pages, so only Equal can compare them.
	n.walk(from, to, func(text []byte) bool {
		return kindOf(text) == kind && (kind >= value.String || equalScalars(text, literal.text))
	}, func(element *Node) bool {
		if element.Equal(literal) {
			position = int(element.position)
		}
		return position < 0
	})
	return position
}

// Equal reports whether two JSON values are deeply equal. The order of object members does not matter, and no integer
// equals a float.
func (n *Node) Equal(other *Node) bool {
	switch kind := n.Kind(); {
	case kind != other.Kind():
		return false
	case !kind.IsContainer():
		return equalScalars(n.Text(), other.Text())
	case n.Len() != other.Len():
		return false
	}
	for child := range n.Children {
		var counterpart *Node
		if child.name != nil {
			counterpart = other.Member(child.name)
		} else {
			counterpart = other.At(int(child.position))
		}
		if counterpart == nil || !child.Equal(counterpart) {
			return false
		}
	}
	return true
}

// equalScalars compares the canonical texts of two scalars. The floats 0.0 and -0.0 are equal although their texts
// differ.
func equalScalars(a, b []byte) bool {
	isZero := func(text []byte) bool { return string(text) == "0.0" || string(text) == "-0.0" }
	return bytes.Equal(a, b) || isZero(a) && isZero(b)
}
