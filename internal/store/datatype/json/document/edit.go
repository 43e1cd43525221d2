package document

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// admit reports whether a JSON text may be inserted inside depth containers without exceeding the limits on nesting and
// work. It marks the document as changed.
func (d *Document) admit(text []byte, depth uint8) bool {
	d.changed = true
	depthLeft := value.MaxDepth - int(depth)
	// Each level of nesting takes two brackets, so a short text needs no scan. At depth 0, Compact has checked it.
	isPaid := d.Spend(len(text)) && d.Allocate(len(text)) // each place gets a copy when the document is stored
	if isPaid && depth > 0 && len(text)/2 > depthLeft && value.Depth(text) > depthLeft {
		d.Fail(errTooDeep)
	}
	return d.err == nil
}

// Set replaces a JSON value by a canonical text, in memory. The pages of the old value are scheduled for deletion. It
// does nothing but record an error if the text exceeds the limit on nesting or work.
func (n *Node) Set(text []byte) {
	d := n.doc
	if !d.admit(text, n.depth) {
		return
	}
	// Replacing the root makes all pages obsolete, so Commit clears the subkeys without reading them.
	if n == &d.root {
		d.clears, d.paged, d.pagedBytes = d.clears || d.paged, false, 0
	} else {
		d.drop(n.text)
	}
	n.text, n.body = text, nil
}

// AppendString appends a quoted JSON string to a string value, in memory. Of a large string it reads only the pages on
// the way to the last leaf.
func (n *Node) AppendString(quoted []byte) {
	if !n.doc.admit(quoted, 0) {
		return
	}
	escaped := value.Inside(quoted)
	// Pages hold escaped text but count unescaped bytes, and seek adds length to each count on the way.
	_, length := value.CutEscaped(escaped, len(escaped))
	if leaf, _ := n.doc.seek(n.open(), n.Len(), length); leaf != nil {
		leaf.text = append(leaf.text, escaped...)
	}
}

// Insert inserts canonical JSON texts as elements into an array, at a position up to Len. It inserts none if one of
// them exceeds the limit on nesting or work.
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

// Add appends a member to a JSON object, which must have none with that quoted name, and updates the object's name
// index if it has one. It returns the new member's node even after an error, so that callers need no check.
func (n *Node) Add(name, text []byte) *Node {
	member := n.newChild(name, text)
	if n.doc.admit(text, member.depth) && n.doc.Spend(2*len(name)) {
		if n.insert(n.Len(), entry{node: member}); n.body.index != nil {
			n.body.index.add(name)
		}
	}
	return member
}

// removeMember removes a member of a JSON object, if it exists. As in Redis, the last member takes its place, so only
// one other position changes in the object's name index.
func (n *Node) removeMember(name []byte) {
	member := n.Member(name)
	if member == nil {
		return
	}
	position, last := int(member.position), n.Len()-1
	moved := n.At(last)
	// Only the last leaf loses an entry, so only the second seek lowers the counts on its way.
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

// Merge applies a JSON merge patch (RFC 7396) to the value: a null member of the patch deletes that member, other
// members are merged recursively, and a patch that is not an object replaces the value. patch must come from
// [Document.Literal].
func (n *Node) Merge(patch *Node) {
	if n.doc.changed = true; n.Kind() != value.Object || patch.Kind() != value.Object {
		// There are no members to keep, so the patch is the result, unless it has null members that must be left out.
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

// Outermost filters the matches of a JSON path: it drops duplicates, and nodes that lie within another one of the
// nodes. Commands that replace or remove values use it, because changing the outer value also disposes of the inner
// ones. It uses Node.mark instead of a set, and resets the marks before it returns.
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

// Remove removes values from their arrays or objects, for JSON.DEL; removing the root deletes the document. The nodes
// must have been looked up since the last change, because their positions must be current. It returns how many values
// it removed, not counting duplicates or those within another removed value.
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
	// Array elements are removed from the highest position down, so that the other positions stay valid. Object members
	// are removed in Redis's order: each removal moves the last member, so it decides the order of the remaining ones.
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
