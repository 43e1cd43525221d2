package match

import (
	"math"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// cursor walks the live matches in one segment.
type cursor struct {
	search  *search
	segment *segment.Segment
	root    clause // the query
	matches clause // root, restricted to Options.InKeys; nil if there are none
	yields  bool   // see [compiler.yields]
	deleted set
	failed  segment.Postings
}

// newCursor compiles the query for one segment, and returns a cursor over its matches that skips deleted documents. If
// the command has INKEYS, the matches are restricted to those keys. Scores still come from the query alone.
func (s *search) newCursor(live segment.Live) cursor {
	compiler := compiler{search: s, live: live}
	root := compiler.compile(s.query.Root)
	if root == nil {
		return cursor{}
	}
	matches := root
	if s.options.InKeys != nil {
		listed := roaring.New()
		for _, key := range s.options.InKeys {
			if doc, ok := live.Find(key); ok {
				listed.Add(doc)
			}
		}
		s.spend(len(s.options.InKeys))
		matches = newConjunction(s, []clause{root, new(newSet(listed))}, nil)
	}
	return cursor{s, live.Segment, root, matches, compiler.yields, newSet(live.Deleted), live.Failed()}
}

// seek returns the segment's first match at or after target that is neither deleted nor a key that failed to index. It
// returns segment.None at the end, or if the search is canceled.
func (c *cursor) seek(target uint32) uint32 {
	for c.matches != nil {
		doc := c.matches.seek(target)
		if doc == segment.None || !c.search.spend(1) {
			break
		}
		if !c.deleted.has(doc) && (c.failed.Doc() > doc || c.failed.Advance(doc) != doc) {
			return doc
		}
		target = doc + 1
	}
	return segment.None
}

// score returns the score of the current match, or zero if scores are not needed.
func (c *cursor) score(doc uint32) float64 {
	if !c.search.scored {
		return 0
	}
	return c.search.score(c.root, c.segment.Record(doc))
}

// row returns the result row for the current match: its key, score, vector distances and sort key. The row is
// overwritten by the next call. For KNN, the caller has already stored the distance as the last of row.Distances.
func (c *cursor) row(doc uint32, score float64) *Row {
	s, row := c.search, &c.search.current
	row.segment, row.doc, row.Key, row.Score = c.segment, doc, c.segment.Key(doc), score
	ranges := row.Distances
	if s.query.KNN != nil {
		ranges = ranges[:len(ranges)-1]
	}
	// The distance of a VECTOR_RANGE clause is NaN unless the clause is part of the match. The previous row's
	// values must not remain.
	for i := range ranges {
		ranges[i] = math.NaN()
	}
	if c.yields {
		yieldDistances(c.root, doc, ranges)
	}
	if s.sortDistance >= 0 {
		row.SortKey = schema.SortKey{}
		if distance := row.Distances[s.sortDistance]; !math.IsNaN(distance) {
			row.SortKey = schema.SortKey{Valid: true, Number: distance}
		}
	} else if s.options.SortBy != nil {
		row.SortKey = row.SortKeyOf(s.options.SortBy.Field)
	}
	return row
}
