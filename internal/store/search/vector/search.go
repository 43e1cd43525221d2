package vector

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
)

// Neighbor is a row with its distance from a query.
type Neighbor struct {
	Row      uint32
	Distance float64
}

func sortNeighbors(neighbors []Neighbor) {
	slices.SortFunc(neighbors, func(a, b Neighbor) int {
		return cmp.Or(cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.Row, b.Row))
	})
}

// Nearest returns the k nearest allowed rows and those that tie with the last, ordered by distance and row. It returns
// fewer only if fewer are allowed. A nil bitmap allows all rows. With a graph the selection is approximate, and a
// positive ef overrides Spec.EFRuntime.
func (c *Column) Nearest(query []byte, k, ef int, allowed *roaring.Bitmap, goOn func() bool) ([]Neighbor, error) {
	s, err := c.newSearch(query, allowed, goOn)
	if s.k = min(k, c.rows); err != nil || s.k <= 0 {
		return nil, err
	}
	// The extra candidates let re-ranking correct the quantized order around the k-th.
	ef = min(max(cmp.Or(ef, c.spec.EFRuntime), s.k+s.k/8+2), c.rows)
	if !s.walk(ef) {
		s.scan()
	}
	if s.stopped {
		return nil, ErrStopped
	}
	s.trim()
	sortNeighbors(s.found)
	return s.found, nil
}

// Within returns exactly the allowed rows whose distance is at most radius, in row order.
func (c *Column) Within(query []byte, radius float64, allowed *roaring.Bitmap, goOn func() bool) ([]Neighbor, error) {
	s, err := c.newSearch(query, allowed, goOn)
	if err != nil {
		return nil, err
	}
	s.limit = c.spec.Type.round(radius)
	if s.scan(); s.stopped {
		return nil, ErrStopped
	}
	return s.found, nil
}

// search is the state of one query.
type search struct {
	*Column
	query     []byte  // in stored form
	code      code    // of the query; nil if codes cannot be used
	centerDot float64 // for IP: the inner product of the query and the center
	k         int     // zero for a range query
	allowed   *roaring.Bitmap
	goOn      func() bool

	limit   float64     // the radius, or the k-th distance so far
	nearest nearestRows // the k nearest so far
	found   []Neighbor  // rows that were within the limit when they were examined
	steps   uint
	stopped bool
}

// newSearch validates a query vector, and prepares a search of the column among the allowed rows. If the column has a
// graph, and so 8-bit codes of its vectors, the query is quantized too. Without that code, the search can only scan the
// full vectors.
func (c *Column) newSearch(query []byte, allowed *roaring.Bitmap, goOn func() bool) (search, error) {
	if len(query) != c.spec.Bytes() {
		return search{}, katakv.Errorf(katakv.CodeInvalid, "query vector has %d bytes, but the field needs %d",
			len(query), c.spec.Bytes())
	}
	s := search{Column: c, query: c.spec.stored(query), allowed: allowed, goOn: goOn, limit: math.Inf(1)}
	few := allowed != nil && allowed.GetCardinality() < 32 // measuring them costs less than quantizing the query
	if c.graph != nil && !few && quantizable(c.spec.length(s.query)) {
		center := c.graph.center
		c.blocks.Check(center)
		if c.spec.Metric == IP { // q·v = q·center + q·(v - center), so the query itself is not shifted
			s.centerDot, center = c.spec.Type.portableDot(query, center), make([]byte, len(center))
		}
		s.code = make(code, c.graph.codeBytes)
		c.spec.quantize(s.code, s.query, center)
	}
	return s, nil
}

// step counts a unit of work, and reports whether the search continues.
func (s *search) step() bool {
	if s.steps%pollRows == 0 && !s.goOn() {
		s.stopped = true
	}
	s.steps++
	return !s.stopped
}

// scan is the exact, brute-force search: it examines every allowed row in ascending order, until the search is
// canceled.
func (s *search) scan() {
	if s.allowed != nil {
		s.allowed.Iterate(func(row uint32) bool { return int(row) < s.rows && s.examine(row) })
		return
	}
	for row := range uint32(s.rows) {
		if !s.examine(row) {
			return
		}
	}
}

// examine computes a row's exact distance from the query, and records the row if that is within s.limit: the radius, or
// the k-th smallest distance so far. It avoids reading the full vector if the row's 8-bit code proves it too distant.
// It reports whether the search continues.
func (s *search) examine(row uint32) bool {
	if s.code != nil && s.lowerBound(s.verifiedCode(row)) > s.limit {
		return s.step()
	}
	if n := (Neighbor{row, s.exact(row)}); n.Distance <= s.limit {
		if s.k > 0 {
			s.limit = s.nearest.keep(n, s.k)
		}
		// The limit shrinks during a KNN search. Rows that now exceed it are dropped before the slice grows.
		if len(s.found) == cap(s.found) {
			s.trim()
			s.found = slices.Grow(s.found, len(s.found)+16)
		}
		s.found = append(s.found, n)
	}
	return s.step()
}

func (s *search) trim() {
	s.found = slices.DeleteFunc(s.found, func(n Neighbor) bool { return n.Distance > s.limit })
}

func (s *search) exact(row uint32) float64 { return s.spec.distance(s.query, s.vector(row)) }

// lowerBound returns a lower bound of the exact distance between the query and the vector with the 8-bit code c. It
// subtracts the quantization errors of both, and a margin for rounding. So a scan can skip most full vectors without
// changing its result. -Inf means that no bound is known.
func (s *search) lowerBound(c code) float64 {
	const rounding = 2e-4 // relative error of a float32 kernel at MaxDim
	if !c.valid() {
		return math.Inf(-1)
	}
	if s.spec.Metric == IP {
		return 1 - s.centerDot - s.code.dot(c) - s.dotError(c) - rounding*(1+s.code.length()*c.length())
	}
	gap := math.Sqrt(math.Abs(s.code.squaredL2(c))) - s.code.error() - c.error() // the triangle inequality
	switch {
	case gap < 1e-15:
		return math.Inf(-1)
	// For unit vectors, the cosine distance is half the squared Euclidean distance.
	case s.spec.Metric == Cosine:
		return gap*gap/2 - rounding
	default:
		return gap * gap * (1 - rounding)
	}
}

// dotError bounds the error of s.code.dot(c), by the Cauchy-Schwarz inequality.
func (s *search) dotError(c code) float64 {
	return s.code.error()*math.Sqrt(c.square()) + s.code.length()*c.error()
}

// estimate returns a cheap substitute for a node's distance from the query, which guides the graph walk. It only needs
// to order nodes about as their exact distances do. It uses the 8-bit codes, or the full vectors if a Euclidean
// distance is so small that quantization errors would dominate.
func (s *search) estimate(node uint32) float64 {
	c := s.verifiedCode(node)
	if s.spec.Metric == IP {
		return -s.code.dot(c)
	}
	if d := s.code.squaredL2(c); s.code.resolves(c, d) {
		return d
	}
	return s.spec.Type.squaredL2(s.query, s.vector(node))
}

// walk is the approximate KNN search: it finds ef candidates in the HNSW graph by estimated distances, and then
// re-ranks them by exact distances, together with the loose rows, which the graph does not reach. It returns false,
// with nothing examined, if a scan is needed or cheaper.
func (s *search) walk(ef int) bool {
	g, count := s.graph, s.rows
	if s.code == nil || g.entry == none {
		return false
	}
	if s.allowed != nil {
		count = int(s.allowed.GetCardinality())
	}
	// A visit costs about as much as scanning two rows. A filter that keeps 1/n of the rows multiplies the visits by n,
	// or by far more if it excludes the query's surroundings: then the walk exceeds its budget.
	budget := count / 2
	if expected := float64(ef*g.m/2) * float64(s.rows) / float64(count); expected > float64(budget) {
		return false
	}
	w := walker{
		graph: g, distance: s.estimate, accepts: s.accepts, visited: newRowSet(s.rows),
		proceeds: func(visits int) bool { return visits <= budget && s.step() },
		beam:     make(nearestRows, 0, ef), frontier: make([]candidate, 0, 4*ef), result: make([]Neighbor, 0, ef),
	}
	nodes := w.find(ef)
	// If the estimated inner products are too coarse to order the candidates, the walk is repeated with exact ones.
	if len(nodes) == ef && s.spec.Metric == IP && s.tooCoarse(nodes) {
		w.distance = s.exact
		nodes = w.find(ef)
	}
	// The walk has exceeded its budget, was canceled, or has found too few allowed nodes.
	if len(nodes) < ef {
		return false
	}
	w.visited.clear()
	rerank := func(node uint32) {
		if !w.visited.add(node) { // an upper layer can lead to a loose node
			return
		}
		for row := range g.members(node) {
			if s.stopped || s.allows(row) && !s.examine(row) {
				return
			}
		}
	}
	for _, n := range nodes {
		rerank(n.Row)
	}
	for i := range g.loose.count() {
		rerank(g.word(g.loose, i))
	}
	return true
}

// tooCoarse reports whether estimated inner products differ by little more than their typical error.
func (s *search) tooCoarse(nodes []Neighbor) bool {
	middle, last := nodes[len(nodes)/4], nodes[len(nodes)-1]
	return last.Distance-middle.Distance < 4*s.dotError(s.verifiedCode(last.Row))/math.Sqrt(float64(s.spec.Dim))
}

func (s *search) allows(row uint32) bool { return s.allowed == nil || s.allowed.Contains(row) }

// accepts reports whether the query's filter allows any row of a graph node. Equal vectors share one node.
func (s *search) accepts(node uint32) bool {
	for row := range s.graph.members(node) {
		if s.allows(row) {
			return true
		}
	}
	return false
}
