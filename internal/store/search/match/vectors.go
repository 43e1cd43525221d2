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

// neighbors converts the rows that a vector search has found in a segment to documents, in ascending document order, as
// clauses need them. A document with several vectors appears once, with its smallest distance. err is the error of that
// vector search, and fails the query.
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
	yieldAt   int // in Hit.Distances, or -1

	probes  int
	scanned bool
	found   []neighbor // by the scan, or else by the latest probe
}

// vectorRange compiles a VECTOR_RANGE clause, or returns nil if the segment has no vectors in the field. If the query
// names the distance with YIELD_DISTANCE_AS, result rows get that distance.
func (c *compiler) vectorRange(n *query.VectorRange) clause {
	r := &vectorRange{search: c.search, node: n, vectors: c.live.Vectors(n.Field), documents: c.live.Len()}
	if r.vectors.Len() == 0 {
		return nil
	}
	if r.yieldAt = slices.Index(c.query.Distances, n.As); r.yieldAt >= 0 {
		c.yields = true
	}
	return r
}

// yieldDistances stores the distances of the VECTOR_RANGE clauses through which root has matched its current document.
// A range in a branch that has not matched yields nothing, even if the document is within its radius.
func yieldDistances(root clause, doc uint32, distances []float64) {
	switch c := root.(type) {
	case *vectorRange:
		if c.yieldAt >= 0 {
			distances[c.yieldAt] = c.distance(doc)
		}
	case *boost:
		yieldDistances(c.clause, doc, distances)
	case *optional:
		if c.matched {
			yieldDistances(c.child, doc, distances)
		}
	case *conjunction:
		for _, child := range c.children {
			yieldDistances(child, doc, distances)
		}
	case *union:
		for _, i := range c.current {
			yieldDistances(c.children[i], doc, distances)
		}
	}
}

func (c *vectorRange) cost() int           { return c.documents }
func (c *vectorRange) has(doc uint32) bool { return !math.IsNaN(c.distance(doc)) }

func (c *vectorRange) seek(target uint32) uint32 {
	if !c.scanned {
		c.measure(nil)
	}
	return c.firstFrom(target).doc
}

// distance returns the distance between the query's vector and a document's nearest vector, or NaN if that exceeds the
// radius. At first it measures only the requested document. Once such probes have cost as much as a scan of the
// segment's vectors, it scans them all, and answers later calls from that result.
func (c *vectorRange) distance(doc uint32) float64 {
	if !c.scanned && c.firstFrom(doc).doc != doc {
		var rows *roaring.Bitmap
		if c.probes++; c.probes*rowsPerProbe < c.vectors.Len() {
			rows = roaring.New()
			c.vectors.AddRows(rows, doc)
		}
		c.measure(rows)
	}
	if next := c.firstFrom(doc); next.doc == doc {
		return next.distance
	}
	return math.NaN()
}

// measure finds which of some vector rows are within the radius, and stores their documents in c.found. If rows is nil,
// it scans all rows, and c.found is final.
func (c *vectorRange) measure(rows *roaring.Bitmap) {
	if c.search.spend(len(c.node.Vector) / 16) {
		within, err := c.vectors.Column.Within(c.node.Vector, c.node.Radius, rows, c.search.goOn)
		c.found, c.scanned = c.search.neighbors(c.vectors, within, err), rows == nil
	}
}

// firstFrom returns the first document at or after target among those found within the radius so far. Its doc is
// segment.None if there is none.
func (c *vectorRange) firstFrom(target uint32) neighbor {
	i, _ := slices.BinarySearchFunc(c.found, target, func(n neighbor, doc uint32) int {
		return cmp.Compare(n.doc, doc)
	})
	if i == len(c.found) {
		return neighbor{doc: segment.None}
	}
	return c.found[i]
}

// nearest evaluates a KNN query over a shard's segments, and returns the K nearest documents that pass its filter, in
// the order of [CompareNearest]. In each segment it first evaluates the filter to a bitmap of allowed vectors, and then
// searches only those, so that a selective filter still yields K results.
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
		c, allowed := s.newCursor(live), (*roaring.Bitmap)(nil)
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
		revisits := s.scored || c.yields // both depend on which clauses match a neighbor
		if revisits {
			c = s.newCursor(live) // clauses cannot move back
		}
		for _, n := range s.nearestIn(vectors, allowed) {
			if revisits && !c.root.has(n.doc) || !s.spend(1) {
				return nil // the filter matched before, so the search has been stopped
			}
			s.current.Distances[len(s.current.Distances)-1] = n.distance
			best.offer(c.row(n.doc, c.score(n.doc)))
		}
	}
	return best.sorted()
}

// liveRows returns the rows of a segment's vector column that belong to documents that are not deleted, as the filter
// for a KNN search. It returns nil, which allows all rows, if the segment has no deletions.
func liveRows(live segment.Live, vectors *segment.Vectors) *roaring.Bitmap {
	if live.Deletions() == 0 {
		return nil
	}
	// Row numbers equal document numbers.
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

// nearestIn returns at least the K nearest documents of a segment among the allowed vector rows, and all that tie with
// them, in document order. It returns fewer only if fewer are allowed, or if the search has failed.
func (s *search) nearestIn(vectors *segment.Vectors, allowed *roaring.Bitmap) []neighbor {
	knn, ef := s.query.KNN, s.query.KNN.EF
	if knn.Exact {
		ef = vectors.Len() // makes the column choose the scan
	}
	// Several of the nearest rows may belong to one document, so the search is repeated with a larger k until it has
	// found K documents or run out of rows.
	for k := min(knn.K, vectors.Len()); s.spend(k); k *= 4 {
		rows, err := vectors.Column.Nearest(knn.Vector, k, ef, allowed, s.goOn)
		if found := s.neighbors(vectors, rows, err); len(found) >= knn.K || len(rows) < k || k >= vectors.Len() {
			return found
		}
	}
	return nil
}
