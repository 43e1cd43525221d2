package match

import (
	"slices"

	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// Options say how matches are scored, ordered and limited.
type Options struct {
	Statistics *Statistics // of all shards; if nil, those of the given segments are used
	Scorer     Scorer
	WithScores bool     // if false, scores are good only for ordering
	SortBy     *SortBy  // if nil, hits are ordered by score
	Limit      int      // the number of hits; zero only counts
	InKeys     [][]byte // if not nil, only these keys can match
	// UnscoredTags makes TAG clauses only filter, without adding to the score.
	UnscoredTags bool
}

// Hit is a matching document. Its bytes alias the segment.
type Hit struct {
	Key       []byte
	Score     float64
	SortKey   schema.SortKey // the field or distance of Options.SortBy
	Distances []float64      // one for each of the query's Distances; NaN if that range is not part of the match
}

// Row is a hit with access to all its sort keys.
type Row struct {
	Hit
	segment *segment.Segment
	doc     uint32
}

// SortKeyOf returns the sort key of a field.
func (r *Row) SortKeyOf(field int) schema.SortKey { return r.segment.SortKey(field, r.doc) }

// Run evaluates a query over the segments of one shard. It returns the number of matches, and the first o.Limit hits by
// [Order]. For KNN it returns all K hits by [CompareNearest] instead, because the caller must select the K nearest of
// all shards before it applies the order and the limit.
func Run(segments []segment.Live, q *query.Query, o Options, goOn func() bool) (total int, hits []Hit, err error) {
	s := newSearch(segments, q, o, goOn)
	var rows []*Row
	if q.KNN != nil {
		rows = s.nearest(segments)
		total = len(rows)
	} else {
		total, rows = s.rank(segments)
	}
	if s.err != nil {
		return 0, nil, s.err
	}
	hits = make([]Hit, len(rows))
	for i, row := range rows {
		hits[i] = row.Hit
	}
	return total, hits, nil
}

// Each calls visit for every match of a query in the segments of one shard, for commands such as FT.AGGREGATE that need
// all of them. It stops at the first error of visit, or when goOn returns false. It ignores o.Limit, and only KNN
// matches are ordered. The row is overwritten after each call.
func Each(segments []segment.Live, q *query.Query, o Options, goOn func() bool, visit func(*Row) error) error {
	o.Limit = 0
	s := newSearch(segments, q, o, goOn)
	if q.KNN != nil {
		for _, row := range s.nearest(segments) {
			if s.spend(visitSteps) {
				s.fail(visit(row))
			}
		}
		return s.err
	}
	for _, live := range segments {
		c := s.newCursor(live)
		for doc := c.seek(0); doc != segment.None; doc = c.seek(doc + 1) {
			if row := c.row(doc, c.score(doc)); s.spend(visitSteps) {
				s.fail(visit(row))
			}
		}
	}
	return s.err
}

// search is the state of one call. Once err is set, clauses give up and their results are meaningless.
type search struct {
	query        *query.Query
	options      Options
	goOn         func() bool
	scored       bool
	scoring      scoring
	sortDistance int // the position of SortBy.Distance in Hit.Distances, or -1

	credit int // steps until the next call of goOn
	err    error

	// Reused memory:
	current   Row
	positions []uint32
	lists     [][]uint32
}

// newSearch prepares the evaluation of a query over one shard's segments. Scores are computed only if the caller wants
// them or the order depends on them. If scoring needs statistics and o has none for all shards, they are gathered from
// these segments. An error is left in the result's err.
func newSearch(segments []segment.Live, q *query.Query, o Options, goOn func() bool) *search {
	if o.Scorer.Scaled() {
		o.Scorer = BM25Std
	}
	s := &search{
		query: q, options: o, goOn: goOn, sortDistance: -1,
		scored:  o.WithScores || o.Limit > 0 && ranksByScore(q, o),
		scoring: scoring{scorer: o.Scorer, averageLength: 1},
	}
	if len(q.Distances) > 0 {
		s.current.Distances = make([]float64, len(q.Distances))
	}
	if o.SortBy != nil && o.SortBy.Distance != "" {
		s.sortDistance = slices.Index(q.Distances, o.SortBy.Distance)
	}
	if len(segments) == 0 {
		return s
	}
	ix, statistics := segments[0].Index(), o.Statistics
	s.scoring.noFrequencies = ix.NoFrequencies
	if NeedsStatistics(ix, q, o) {
		if statistics == nil {
			statistics, s.err = Gather(segments, q, goOn)
		}
		if s.scoring.statistics = statistics; s.err == nil && statistics.length > 0 {
			s.scoring.averageLength = float64(statistics.length) / float64(statistics.documents)
		}
	}
	return s
}

// spend accounts for some work, and reports whether the search may continue.
func (s *search) spend(steps int) bool {
	s.credit -= steps
	return s.credit > 0 || s.poll()
}

// poll checks for cancellation, and reports whether the search may continue. If so, it grants pollSteps more steps of
// work until the next check. After an error it grants none, so every later call of spend fails too.
func (s *search) poll() bool {
	if s.err == nil && !s.goOn() {
		s.err = ErrStopped
	}
	if s.err == nil {
		s.credit = pollSteps
	}
	return s.err == nil
}

// fail ends the search, unless err is nil.
func (s *search) fail(err error) {
	if err != nil && s.err == nil {
		s.err, s.credit = err, 0
	}
}

// rank evaluates a query without KNN over all segments. It returns the total number of matches, and the best
// Options.Limit rows in result order.
func (s *search) rank(segments []segment.Live) (total int, rows []*Row) {
	best := ranking{limit: s.options.Limit, compare: Order(s.query, s.options)}
	_, all := s.query.Root.(*query.All)
	for _, live := range segments {
		// Counting the matches of * needs no iteration.
		if all && best.limit == 0 && s.options.InKeys == nil {
			total += live.Documents()
			continue
		}
		c := s.newCursor(live)
		for doc := c.seek(0); doc != segment.None; doc = c.seek(doc + 1) {
			if total++; best.limit == 0 {
				continue
			}
			// In a ranking by score, a match below the worst retained one is rejected before its row is built.
			if score := c.score(doc); s.options.SortBy != nil || !best.excludes(score) {
				best.offer(c.row(doc, score))
			}
		}
	}
	return total, best.sorted()
}
