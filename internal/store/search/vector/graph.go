package vector

import (
	"iter"
	"math"

	"github.com/katakv/katakv/internal/store/search/block"
)

// none is the absence of a row.
const none uint32 = math.MaxUint32

// words is an array of uint32.
type words []byte

func (w words) count() uint32      { return uint32(len(w) / 4) }
func (w words) at(i uint32) uint32 { return le.Uint32(w[4*int(i):]) }
func (w words) set(i, x uint32)    { le.PutUint32(w[4*int(i):], x) }

// links are the neighbors of a node in one layer: a count, then a fixed number of slots, all uint32.
type links []byte

func (l links) count() uint32 { return le.Uint32(l) }
func (l links) slots() int    { return len(l)/4 - 1 }
func (l links) full() bool    { return int(l.count()) == l.slots() }

func (l links) add(row uint32) {
	words(l).set(0, l.count()+1)
	words(l).set(l.count(), row)
}

func (l links) has(row uint32) bool {
	for other := range l.all() {
		if other == row {
			return true
		}
	}
	return false
}

// all yields the neighbors in a node's link list. They follow the count in its first word.
func (l links) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for i := range l.count() {
			if !yield(words(l).at(1 + i)) {
				return
			}
		}
	}
}

// graph is an HNSW graph, in the same form while it is built and when it is stored.
//
// Equal vectors share one node, or they would use up each other's links.
//
// Invariant: each row is a node that the entry reaches in layer 0, or loose, or a duplicate of one of those.
type graph struct {
	m         int
	codeBytes int
	entry     uint32         // a node of the top layer, or none
	blocks    *block.Checker // nil unless the graph is in a mapped file

	// The sections, in stored order:
	codes      []byte // by row
	center     []byte // a vector
	duplicates words  // by row: the next row of the same node, or none
	firstUpper words  // by row, and one more: the number of lists in upper that belong to earlier rows
	bottom     []byte // by row: links of layer 0, with 2m slots
	upper      []byte // links of the other layers, with m slots
	loose      words  // rows that every search examines
	seeds      words  // nodes at which every search also starts
}

// newGraph lays out an HNSW graph for rows vectors, with upperLists link lists above layer 0. It calls take for each
// section in stored order, so take can either allocate memory or slice a stored column. The last two sections, loose
// and seeds, are left to the caller.
func newGraph(spec *Spec, rows, upperLists int, take func(bytes int) []byte) *graph {
	return &graph{
		m: spec.M, codeBytes: spec.codeBytes(), entry: none,
		codes:      take(rows * spec.codeBytes()),
		center:     take(spec.Bytes()),
		duplicates: take(rows * 4),
		firstUpper: take((rows + 1) * 4),
		bottom:     take(rows * (1 + 2*spec.M) * 4),
		upper:      take(upperLists * (1 + spec.M) * 4),
	}
}

func (g *graph) rows() uint32 { return g.duplicates.count() }

// code does not verify its result: see [Column.verifiedCode].
func (g *graph) code(row uint32) code { return g.codes[int(row)*g.codeBytes:][:g.codeBytes] }

// level returns the highest layer of a node.
func (g *graph) level(node uint32) int {
	return int(g.word(g.firstUpper, node+1) - g.word(g.firstUpper, node))
}

// links returns a node's list of neighbors in a layer of the HNSW graph, in place, after verifying its checksum in a
// mapped file. Layer 0 has a list with 2m slots for every row. Higher layers have lists with m slots, only for the
// nodes that reach them; firstUpper locates those.
func (g *graph) links(node uint32, layer int) links {
	lists, i, size := g.bottom, int(node), (1+2*g.m)*4
	if layer > 0 {
		lists, i, size = g.upper, int(g.word(g.firstUpper, node))+layer-1, (1+g.m)*4
	}
	list := lists[i*size:][:size]
	if !g.blocks.Verified(list) {
		g.blocks.Check(list)
	}
	return list
}

// word returns a verified element of a section.
func (g *graph) word(section words, i uint32) uint32 {
	g.blocks.Check(section[4*int(i):][:4])
	return section.at(i)
}

// members yields a node's own row and its duplicates.
func (g *graph) members(node uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for row := node; row != none && yield(row); {
			row = g.word(g.duplicates, row)
		}
	}
}
