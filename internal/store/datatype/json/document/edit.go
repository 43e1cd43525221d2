package document

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// admit reports whether a value may be placed within so many containers.
func (d *Document) admit(text []byte, depth uint8) bool {
	d.changed = true
	depthLeft := value.MaxDepth - int(depth)
	if d.Spend(2*len(text)) && depth > 0 && len(text)/2 > depthLeft && value.Depth(text) > depthLeft {
		d.Fail(errTooDeep)
	}
	return d.err == nil
}

// Set replaces the value.
func (n *Node) Set(text []byte) {
	d := n.doc
	if !d.admit(text, n.depth) {
		return
	}
	if n == &d.root {
		d.clears, d.paged, d.pagedBytes = d.clears || d.paged, false, 0
	} else {
		d.drop(n.text)
	}
	n.text, n.body = text, nil
}

// AppendString appends a quoted string to a string.
func (n *Node) AppendString(quoted []byte) {
	if !n.doc.admit(quoted, 0) {
		return
	}
	escaped := value.Inside(quoted)
	_, length := value.CutEscaped(escaped, len(escaped))
	if leaf, _ := n.doc.seek(n.open(), n.Len(), length); leaf != nil {
		leaf.text = append(leaf.text, escaped...)
	}
}

// Insert inserts elements into an array, at a position up to Len.
func (n *Node) Insert(position int, texts [][]byte) {
	var entries []entry
	for _, text := range texts {
		if !n.doc.admit(text, n.depth+1) {
			return
		}
		entries = append(entries, entry{node: n.newChild(nil, text)})
	}
	n.insert(position, entries...)
}

func (n *Node) insert(position int, entries ...entry) {
	if leaf, i := n.doc.seek(n.open(), position, len(entries)); leaf != nil {
		n.doc.Spend(entryWork*len(entries) + len(leaf.entries) - i)
		leaf.entries = slices.Insert(leaf.entries, i, entries...)
	}
}

// Cut removes the elements in [from, to), which must lie within the array.
func (n *Node) Cut(from, to int) {
	n.doc.changed = true
	n.doc.cut(n.open(), from, to)
}

// Add appends a member to an object that has none with that name.
func (n *Node) Add(name, text []byte) *Node {
	member := n.newChild(name, text)
	if n.doc.admit(text, member.depth) && n.doc.Spend(2*len(name)) {
		if n.insert(n.Len(), entry{node: member}); n.body.index != nil {
			n.body.index.add(name)
		}
	}
	return member
}

// removeMember removes a member, if it exists. As in Redis, the last member takes its place.
func (n *Node) removeMember(name []byte) {
	member := n.Member(name)
	if member == nil {
		return
	}
	position, last := int(member.position), n.Len()-1
	moved := n.At(last)
	leaf, i := n.doc.seek(n.open(), position, 0)
	lastLeaf, k := n.doc.seek(n.open(), last, -1)
	if n.doc.err != nil {
		return
	}
	leaf.entries[i].node = moved
	lastLeaf.entries = lastLeaf.entries[:k]
	n.doc.drop(member.text)
	if n.doc.changed = true; n.body.index != nil {
		n.body.index.remove(name, position, moved.name)
	}
}

// Merge applies a JSON merge patch (RFC 7396), which must be a literal.
func (n *Node) Merge(patch *Node) {
	if n.doc.changed = true; n.Kind() != value.Object || patch.Kind() != value.Object {
		// A patch that deletes nothing is the result as it stands.
		if patch.Kind() != value.Object || !bytes.Contains(patch.text, []byte(":null")) {
			n.Set(patch.text)
			return
		}
		n.Set([]byte("{}"))
	}
	for change := range patch.Children {
		if change.Kind() == value.Null {
			n.removeMember(change.name)
		} else if member := n.Member(change.name); member != nil {
			member.Merge(change)
		} else {
			n.Add(change.name, nil).Merge(change)
		}
	}
}

// mark is the state of a node during Outermost.
type mark uint8

const (
	unmarked mark = iota
	listed
	taken
)

// Outermost returns the nodes without repetitions, and without those that lie within another one.
func Outermost(nodes []*Node) []*Node {
	if len(nodes) < 2 {
		return nodes
	}
	for _, n := range nodes {
		n.mark = listed
	}
	var outermost []*Node
	for _, n := range nodes {
		outer := n.parent
		for outer != nil && outer.mark == unmarked {
			outer = outer.parent
		}
		if n.doc.Spend(int(n.depth)) && outer == nil && n.mark == listed {
			n.mark, outermost = taken, append(outermost, n)
		}
	}
	for _, n := range nodes {
		n.mark = unmarked
	}
	return outermost
}

// Remove removes values that were looked up since the last change. It returns the number of [Outermost] ones.
func (d *Document) Remove(nodes []*Node) int {
	type removal struct {
		node *Node
		// number is the position of an element, or the value of a numeric name. name is any other name.
		number uint64
		name   []byte
	}
	const sortWork = 256
	if nodes = Outermost(nodes); !d.Spend(sortWork * len(nodes)) {
		return 0
	}
	var named, numbered []removal
	for _, n := range nodes {
		if n.name == nil {
			numbered = append(numbered, removal{node: n, number: uint64(n.position)})
		} else if number, err := strconv.ParseUint(string(value.Inside(n.name)), 10, 64); err == nil {
			numbered = append(numbered, removal{node: n, number: number})
		} else {
			named = append(named, removal{node: n, name: value.Unquote(n.name)})
		}
	}
	// Descending positions stay valid. The order of names is Redis's; it determines that of the remaining members.
	slices.SortFunc(named, func(a, b removal) int { return bytes.Compare(a.name, b.name) })
	slices.SortFunc(numbered, func(a, b removal) int {
		return cmp.Or(cmp.Compare(b.number, a.number), bytes.Compare(a.node.name, b.node.name))
	})
	for _, r := range append(named, numbered...) {
		switch n := r.node; {
		case n.parent == nil:
			d.Delete()
		case n.name != nil:
			n.parent.removeMember(n.name)
		default:
			n.parent.Cut(int(n.position), int(n.position)+1)
		}
	}
	return len(nodes)
}
