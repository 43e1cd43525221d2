package match

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// neighbor is a document with the distance of its nearest vector.
type neighbor struct {
	doc      uint32
	distance float64
}

// neighbors converts the result of a vector search to documents in ascending order.
func (s *search) neighbors(vectors *segment.Vectors, rows []vector.Neighbor, err error) []neighbor {
	if errors.Is(err, vector.ErrStopped) {
		err = ErrStopped
	}
	s.fail(err)
	found := make([]neighbor, len(rows))
	for i, row := range rows {
		found[i] = neighbor{vectors.Doc(row.Row), row.Distance}
	}
	slices.SortFunc(found, func(a, b neighbor) int {
		return cmp.Or(cmp.Compare(a.doc, b.doc), cmp.Compare(a.distance, b.distance))
	})
	return slices.CompactFunc(found, func(a, b neighbor) bool { return a.doc == b.doc })
}

// rowsPerProbe is about how many rows a scan covers in the time that it takes to measure one document separately.
const rowsPerProbe = 32

// vectorRange matches the documents with a vector within a radius. It measures candidates one by one, until a scan of
// the column becomes cheaper.
type vectorRange struct {
	filter
	search    *search
	node      *query.VectorRange
	vectors   *segment.Vectors
	documents int
	yieldAt   int // in Hit.Distances

	probes  int
	scanned bool
	found   []neighbor // by the scan, or else by the latest probe
}

func (c *compiler) vectorRange(n *query.VectorRange) clause {
	r := &vectorRange{search: c.search, node: n, vectors: c.live.Vectors(n.Field), documents: c.live.Len()}
	if r.vectors.Len() == 0 {
		return nil
	}
	if r.yieldAt = slices.Index(c.query.Distances, n.As); r.yieldAt >= 0 {
		c.yielding = append(c.yielding, r)
	}
	return r
}

func (c *vectorRange) cost() int           { return c.documents }
func (c *vectorRange) has(doc uint32) bool { return !math.IsNaN(c.distance(doc)) }

func (c *vectorRange) seek(target uint32) uint32 {
	if !c.scanned {
		c.measure(nil)
	}
	return c.from(target).doc
}

// distance returns the distance of any document, or NaN if it is out of range.
func (c *vectorRange) distance(doc uint32) float64 {
	if !c.scanned && c.from(doc).doc != doc {
		var rows *roaring.Bitmap
		if c.probes++; c.probes*rowsPerProbe < c.vectors.Len() {
			rows = roaring.New()
			c.vectors.AddRows(rows, doc)
		}
		c.measure(rows)
	}
	if next := c.from(doc); next.doc == doc {
		return next.distance
	}
	return math.NaN()
}

// measure searches some rows, or all if rows is nil.
func (c *vectorRange) measure(rows *roaring.Bitmap) {
	if c.search.spend(len(c.node.Vector) / 16) {
		within, err := c.vectors.Column.Within(c.node.Vector, c.node.Radius, rows, c.search.goOn)
		c.found, c.scanned = c.search.neighbors(c.vectors, within, err), rows == nil
	}
}

// from returns the first document found that is at least target.
func (c *vectorRange) from(target uint32) neighbor {
	i, _ := slices.BinarySearchFunc(c.found, target, func(n neighbor, doc uint32) int {
		return cmp.Compare(n.doc, doc)
	})
	if i == len(c.found) {
		return neighbor{doc: segment.None}
	}
	return c.found[i]
}

// nearest returns the rows of a KNN query in the order of CompareNearest.
func (s *search) nearest(segments []segment.Live) []*Row {
	best := ranking{limit: s.query.KNN.K, compare: CompareNearest}
	_, unfiltered := s.query.Root.(*query.All)
	if unfiltered && s.options.Scorer != DocScore {
		s.scored = false // only the clauses of a filter have scores
	}
	for _, live := range segments {
		vectors := live.Vectors(s.query.KNN.Field)
		if vectors.Len() == 0 || best.limit == 0 {
			continue
		}
		c, allowed := s.open(live), (*roaring.Bitmap)(nil)
		if unfiltered && s.options.InKeys == nil {
			allowed = liveRows(live, vectors)
		} else {
			allowed = roaring.New()
			for doc := c.seek(0); doc != segment.None; doc = c.seek(doc + 1) {
				vectors.AddRows(allowed, doc)
			}
			if allowed.IsEmpty() {
				continue
			}
		}
		if s.scored {
			c = s.open(live) // scoring visits the neighbors again, and clauses cannot move back
		}
		for _, n := range s.nearestIn(vectors, allowed) {
			if s.scored && !c.root.has(n.doc) || !s.spend(1) {
				return nil // the filter matched before, so the search has been stopped
			}
			s.current.Distances[len(s.current.Distances)-1] = n.distance
			best.offer(c.row(n.doc, c.score(n.doc)))
		}
	}
	return best.sorted()
}

// liveRows returns the rows of live documents, or nil for all.
func liveRows(live segment.Live, vectors *segment.Vectors) *roaring.Bitmap {
	if live.Deletions() == 0 {
		return nil
	}
	if vectors.OnePerDocument {
		return roaring.Flip(live.Deleted, 0, uint64(vectors.Len()))
	}
	rows := roaring.New()
	for doc := range roaring.Values(live.Deleted) {
		vectors.AddRows(rows, doc)
	}
	rows.Flip(0, uint64(vectors.Len()))
	return rows
}

// nearestIn returns at least the K nearest documents of a segment, and all that tie with them.
func (s *search) nearestIn(vectors *segment.Vectors, allowed *roaring.Bitmap) []neighbor {
	knn, ef := s.query.KNN, s.query.KNN.EF
	if knn.Exact {
		ef = vectors.Len() // makes the column choose the scan
	}
	// Several of the nearest rows may belong to one document.
	for k := min(knn.K, vectors.Len()); s.spend(k); k *= 4 {
		rows, err := vectors.Column.Nearest(knn.Vector, k, ef, allowed, s.goOn)
		if found := s.neighbors(vectors, rows, err); len(found) >= knn.K || len(rows) < k || k >= vectors.Len() {
			return found
		}
	}
	return nil
}
