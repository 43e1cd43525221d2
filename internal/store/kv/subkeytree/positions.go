package subkeytree

import (
	"bytes"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Positions sorts writes by their keys, and holds only their positions in a list. That takes about 12 bytes for each,
// where a [Tree] takes 150, which for an entry of very many small writes is more than the writes themselves. Like
// [Proposed], it sorts only the writes of collections that are scanned.
type Positions struct {
	list    *[]layout.Write
	byValue map[layout.ValueID]*valuePositions
	// last is the value of the last added write. The next one mostly belongs to it too.
	last *valuePositions
	// pivot is the key at pivotPosition, from which an iteration starts.
	pivot []byte
}

// valuePositions are the positions of the writes to one collection or long string.
type valuePositions struct {
	id       layout.ValueID
	owner    *Positions
	unsorted []int32
	tree     *btree.BTreeG[int32]
}

const pivotPosition = -1

// NewPositions returns an empty index. The list may grow, but the key at an added position must not change.
func NewPositions(list *[]layout.Write) *Positions {
	return &Positions{list: list, byValue: map[layout.ValueID]*valuePositions{}}
}

// Add adds the position of a subkey's write, in place of an earlier one with the same key.
func (p *Positions) Add(at int) {
	id, _ := layout.SplitSubkey((*p.list)[at].Key)
	if p.last == nil || p.last.id != id {
		p.last = p.byValue[id]
	}
	if p.last == nil {
		p.last = &valuePositions{id: id, owner: p}
		p.byValue[id] = p.last
	}
	p.last.unsorted = append(p.last.unsorted, int32(at))
}

// NewCursor returns a cursor over a span, which must lie within one value. Its subkeys have only Key and At.
func (p *Positions) NewCursor(span engine.Span, down bool) *Cursor {
	id, _ := layout.SplitSubkey(span.Start)
	v := p.byValue[id]
	if v == nil {
		return &Cursor{}
	}
	if v.tree == nil {
		v.tree = btree.NewG(degree, func(a, b int32) bool { return bytes.Compare(p.keyAt(a), p.keyAt(b)) < 0 })
	}
	for _, at := range v.unsorted {
		v.tree.ReplaceOrInsert(at)
	}
	v.unsorted = nil
	return &Cursor{positions: v, span: span, down: down, each: 1}
}

func (p *Positions) keyAt(at int32) []byte {
	if at == pivotPosition {
		return p.pivot
	}
	return (*p.list)[at].Key
}

// iterate visits the writes from a key on, including that key, until visit returns false.
func (v *valuePositions) iterate(from []byte, down bool, visit func(Subkey) bool) {
	v.owner.pivot = from
	visitAt := func(at int32) bool { return visit(Subkey{Key: v.owner.keyAt(at), At: int(at)}) }
	if down {
		v.tree.DescendLessOrEqual(pivotPosition, visitAt)
	} else {
		v.tree.AscendGreaterOrEqual(pivotPosition, visitAt)
	}
}
