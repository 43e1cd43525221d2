package vector

import (
	"math"
	"slices"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/search/heap"
)

// walker runs beam searches on a graph, for queries and for insertions.
type walker struct {
	*graph
	distance func(node uint32) float64 // from the target
	accepts  func(node uint32) bool    // optional; other nodes of layer 0 are traversed, but not returned
	proceeds func(visits int) bool     // optional

	visited  rowSet
	frontier heap.Heap[float64, uint32] // of nodes, by distance
	beam     nearestRows
	result   []Neighbor
}

// find returns up to ef nodes of layer 0 near the target, nearest first. It starts from the result of the descent
// through the upper layers, and from the graph's seeds: long vectors that an inner-product search could otherwise miss.
func (w *walker) find(ef int) []Neighbor {
	starts := w.descend(0)
	for i := range w.seeds.count() {
		seed := w.word(w.seeds, i)
		starts = append(starts, Neighbor{seed, w.distance(seed)})
	}
	return w.walk(starts, 0, ef)
}

// upperEF is the beam width while descending. A greedy descent often ends in the wrong cluster.
const upperEF = 4

// descend returns the nodes at which to start in a layer.
func (w *walker) descend(layer int) []Neighbor {
	starts := []Neighbor{{w.entry, w.distance(w.entry)}}
	for l := w.level(w.entry); l > layer; l-- {
		starts = w.walk(starts, l, upperEF)
	}
	return starts
}

// walk is HNSW's beam search in one layer. From starts, it repeatedly expands the nearest unexpanded node, until that
// is farther from the target than the ef best so far. It returns those, nearest first, or nil if w.proceeds aborts the
// search. The result is valid until the next call, and may be passed to that call as starts.
func (w *walker) walk(starts []Neighbor, layer, ef int) []Neighbor {
	w.visited.clear()
	w.frontier, w.beam = w.frontier[:0], w.beam[:0]
	limit := math.Inf(1)
	offer := func(n Neighbor) {
		w.frontier.Push(candidate{Key: n.Distance, Value: n.Row})
		// Nodes that the filter rejects are still expanded, because paths to accepted ones lead through them.
		if layer > 0 || w.accepts == nil || w.accepts(n.Row) {
			limit = w.beam.keep(n, ef)
		}
	}
	for _, n := range starts {
		if w.visited.add(n.Row) {
			offer(n)
		}
	}
	for len(w.frontier) > 0 && w.frontier[0].Key <= limit {
		visits := len(w.visited.rows)
		if w.proceeds != nil && !w.proceeds(visits) {
			return nil
		}
		for node := range w.links(w.frontier.Pop().Value, layer).all() {
			if w.visited.add(node) {
				prefetch.Bytes(w.code(node))
			}
		}
		fresh := w.visited.rows[visits:]
		for i, node := range fresh {
			if i+1 < len(fresh) { // the rest of the next code loads while this one is compared
				for c, at := w.code(fresh[i+1]), 0; at < len(c); at += alignment {
					prefetch.At(&c[at])
				}
			}
			if d := w.distance(node); d < limit {
				offer(Neighbor{node, d})
			}
		}
	}
	w.result = w.beam.sorted(w.result)
	return w.result
}

// rowSet is a set that can be cleared in time proportional to its size.
type rowSet struct {
	bits []uint64
	rows []uint32 // in order of addition
}

func newRowSet(rows int) rowSet { return rowSet{make([]uint64, rows/64+1), make([]uint32, 0, 256)} }

func (s *rowSet) has(row uint32) bool { return s.bits[row/64]&(1<<(row%64)) != 0 }

// add adds a row to the set, such as the nodes that a graph walk has visited, and reports whether it is new. Rows are
// also listed in order, so that clearing the set takes time in proportion to its size.
func (s *rowSet) add(row uint32) bool {
	if s.has(row) {
		return false
	}
	s.bits[row/64] |= 1 << (row % 64)
	s.rows = append(s.rows, row)
	return true
}

func (s *rowSet) clear() {
	for _, row := range s.rows {
		s.bits[row/64] = 0
	}
	s.rows = s.rows[:0]
}

// candidate is a row in a heap.
type candidate = heap.Item[float64, uint32]

// nearestRows keeps rows by their negated distances, so that the farthest is on top.
type nearestRows heap.Heap[float64, uint32]

// keep adds n to a bounded heap if it is among the k nearest so far. It returns the k-th smallest distance, beyond
// which later rows can be ignored, or +Inf while there are fewer than k. Keys are negated distances, so the farthest
// row is at the top.
func (r *nearestRows) keep(n Neighbor, k int) float64 {
	h := (*heap.Heap[float64, uint32])(r)
	if len(*h) < k || n.Distance < -(*h)[0].Key {
		h.Keep(candidate{Key: -n.Distance, Value: n.Row}, k, nil)
	}
	if len(*h) < k {
		return math.Inf(1)
	}
	return -(*h)[0].Key
}

// sorted returns the rows in the memory of buffer, nearest first, and destroys the heap order. The heap yields the
// farthest row first, so the result is filled from its end. Init is needed because a heap that never filled is
// unordered.
func (r *nearestRows) sorted(buffer []Neighbor) []Neighbor {
	h, rows := heap.Heap[float64, uint32](*r), slices.Grow(buffer[:0], len(*r))[:len(*r)]
	for h.Init(nil); len(h) > 0; {
		farthest := h.Pop()
		rows[len(h)] = Neighbor{farthest.Value, -farthest.Key}
	}
	return rows
}
