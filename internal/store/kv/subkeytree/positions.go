package subkeytree

import (
	"bytes"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Positions sorts writes by their keys, and holds only their positions in a list. That takes about 12 bytes for each,
// where a [Tree] takes 150, which for an entry of very many small writes is more than the writes themselves.
type Positions struct {
	list *[]layout.Write
	tree *btree.BTreeG[int32]
	// pivot is the key at pivotPosition, from which an iteration starts.
	pivot []byte
}

const pivotPosition = -1

// NewPositions returns an empty index. The list may grow, but the key at an added position must not change.
func NewPositions(list *[]layout.Write) *Positions {
	p := &Positions{list: list}
	p.tree = btree.NewG(degree, func(a, b int32) bool { return bytes.Compare(p.keyAt(a), p.keyAt(b)) < 0 })
	return p
}

// Add adds a position, in place of an earlier one with the same key.
func (p *Positions) Add(at int) { p.tree.ReplaceOrInsert(int32(at)) }

// NewCursor returns a cursor over a span. Its subkeys have only Key and At.
func (p *Positions) NewCursor(span engine.Span, down bool) *Cursor {
	return &Cursor{positions: p, span: span, down: down, each: 1}
}

func (p *Positions) keyAt(at int32) []byte {
	if at == pivotPosition {
		return p.pivot
	}
	return (*p.list)[at].Key
}

// iterate visits the writes from a key on, including that key, until visit returns false.
func (p *Positions) iterate(from []byte, down bool, visit func(Subkey) bool) {
	p.pivot = from
	visitAt := func(at int32) bool { return visit(Subkey{Key: p.keyAt(at), At: int(at)}) }
	if down {
		p.tree.DescendLessOrEqual(pivotPosition, visitAt)
	} else {
		p.tree.AscendGreaterOrEqual(pivotPosition, visitAt)
	}
}
