package vector

import (
	"math"

	"github.com/katakv/katakv/internal/base/prefetch"
)

// walker runs beam searches on a graph, for queries and for insertions.
type walker struct {
	*graph
	distance func(node uint32) float64 // from the target
	accepts  func(node uint32) bool    // optional; other nodes of layer 0 are traversed, but not returned
	proceeds func(visits int) bool     // optional

	visited  rowSet
	frontier heap // with negated distances, so that the nearest is on top
	beam     heap
}

// find returns up to ef nodes near the target, as walk does.
func (w *walker) find(ef int) []Neighbor {
	starts := w.descend(0)
	for i := range w.seeds.count() {
		starts = append(starts, Neighbor{w.seeds.at(i), w.distance(w.seeds.at(i))})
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

// walk returns up to ef nodes of a layer, nearest first, or none if it may not proceed. The result is valid until the
// next call, whose starts it may be.
func (w *walker) walk(starts []Neighbor, layer, ef int) []Neighbor {
	w.visited.clear()
	w.frontier, w.beam = w.frontier[:0], w.beam[:0]
	limit := math.Inf(1)
	offer := func(n Neighbor) {
		w.frontier.push(Neighbor{n.Row, -n.Distance})
		if layer > 0 || w.accepts == nil || w.accepts(n.Row) {
			limit = w.beam.keep(n, ef)
		}
	}
	for _, n := range starts {
		if w.visited.add(n.Row) {
			offer(n)
		}
	}
	for len(w.frontier) > 0 && -w.frontier[0].Distance <= limit {
		visits := len(w.visited.rows)
		if w.proceeds != nil && !w.proceeds(visits) {
			return nil
		}
		for node := range w.links(w.frontier.pop().Row, layer).all() {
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
	for rest := w.beam; len(rest) > 1; {
		farthest := rest.pop()
		w.beam[len(rest)] = farthest
	}
	return w.beam
}

// rowSet is a set that can be cleared in time proportional to its size.
type rowSet struct {
	bits []uint64
	rows []uint32 // in order of addition
}

func newRowSet(rows int) rowSet { return rowSet{make([]uint64, rows/64+1), make([]uint32, 0, 256)} }

func (s *rowSet) has(row uint32) bool { return s.bits[row/64]&(1<<(row%64)) != 0 }

// add reports whether the row is new.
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

// heap has the largest distance on top. container/heap would allocate for each element.
type heap []Neighbor

func (h *heap) push(n Neighbor) {
	*h = append(*h, n)
	s, i := *h, len(*h)-1
	for ; i > 0 && s[(i-1)/2].Distance < n.Distance; i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i] = n
}

func (h *heap) pop() Neighbor {
	s := *h
	top := s[0]
	s.replaceTop(s[len(s)-1])
	*h = s[:len(s)-1]
	return top
}

func (h heap) replaceTop(n Neighbor) {
	i := 0
	for child := 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1].Distance > h[child].Distance {
			child++
		}
		if h[child].Distance <= n.Distance {
			break
		}
		h[i] = h[child]
	}
	h[i] = n
}

// keep adds n if it is among the nearest k. It returns the k-th distance, or +Inf while there are fewer.
func (h *heap) keep(n Neighbor, k int) float64 {
	if len(*h) < k {
		h.push(n)
	} else if n.Distance < (*h)[0].Distance {
		h.replaceTop(n)
	}
	if len(*h) < k {
		return math.Inf(1)
	}
	return (*h)[0].Distance
}
