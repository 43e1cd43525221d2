package match

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/search/heap"
	"github.com/katakv/katakv/internal/store/search/query"
)

// SortBy orders hits by a field or by a distance. Hits without a value come last in both directions.
type SortBy struct {
	Field      int
	Distance   string // if not empty, one of the query's Distances, which replaces Field
	Descending bool
}

// Order returns the comparison that sorts a query's hits: by SORTBY if given, otherwise by descending score, unless
// scores are irrelevant to a KNN query. Ties are broken by KNN distance, if any, and then by key. The order is total,
// so results do not depend on how documents are divided among shards and segments.
func Order(q *query.Query, o Options) func(a, b *Hit) int {
	breakTie := func(a, b *Hit) int { return bytes.Compare(a.Key, b.Key) }
	if q.KNN != nil {
		breakTie = CompareNearest
	}
	if by := o.SortBy; by != nil {
		return func(a, b *Hit) int {
			if order := by.compare(a, b); order != 0 {
				return order
			}
			return breakTie(a, b)
		}
	}
	if !ranksByScore(q, o) {
		return breakTie
	}
	return func(a, b *Hit) int {
		if order := cmp.Compare(b.Score, a.Score); order != 0 {
			return order
		}
		return breakTie(a, b)
	}
}

// ranksByScore is false for KNN with a plain filter, where scores would put short documents before near ones.
func ranksByScore(q *query.Query, o Options) bool {
	return o.SortBy == nil && (q.KNN == nil || !isPlainFilter(q.Root))
}

// compare orders two hits by their SORTBY keys. Hits without a value come last, also in descending order. A key is
// either a number or a text, and its other field is zero.
func (by *SortBy) compare(a, b *Hit) int {
	x, y := &a.SortKey, &b.SortKey
	switch {
	case x.Valid && !y.Valid:
		return -1
	case y.Valid && !x.Valid:
		return 1
	case by.Descending:
		x, y = y, x
	}
	if x.Number != y.Number {
		return cmp.Compare(x.Number, y.Number)
	}
	return bytes.Compare(x.Text, y.Text)
}

// CompareNearest orders the hits of a KNN query by distance, then by key.
func CompareNearest(a, b *Hit) int {
	last := len(a.Distances) - 1
	if order := cmp.Compare(a.Distances[last], b.Distances[last]); order != 0 {
		return order
	}
	return bytes.Compare(a.Key, b.Key)
}

// ranking keeps the first rows of an order.
type ranking struct {
	limit   int // positive
	compare func(a, b *Hit) int
	rows    []*Row
	hits    heap.Heap[int, *Hit] // with their positions in rows as keys; once full, the worst is on top
}

// usualRows is the initial capacity of a ranking: more rows than a usual page has.
const usualRows = 32

// excludes reports whether a score is too low for a ranking by score.
func (r *ranking) excludes(score float64) bool {
	return len(r.rows) == r.limit && score < r.hits[0].Value.Score
}

// offer adds a copy of a row to the top-k results if there is capacity, or if it ranks before the worst retained row,
// whose memory it then reuses. The copy includes the distances, because the caller overwrites row for the next match.
func (r *ranking) offer(row *Row) {
	at := len(r.rows)
	switch {
	case at == 0:
		capacity := min(r.limit, usualRows)
		r.rows, r.hits = append(make([]*Row, 0, capacity), new(Row)), make(heap.Heap[int, *Hit], 0, capacity)
	case at < r.limit:
		r.rows = append(r.rows, new(Row))
	case r.compare(&row.Hit, r.hits[0].Value) < 0:
		at = r.hits[0].Key
	default:
		return
	}
	kept := r.rows[at]
	distances := append(kept.Distances[:0], row.Distances...)
	*kept = *row
	kept.Distances = distances
	r.hits.Keep(heap.Item[int, *Hit]{Key: at, Value: &kept.Hit}, r.limit, r.compare)
}

func (r *ranking) sorted() []*Row {
	slices.SortFunc(r.rows, func(a, b *Row) int { return r.compare(&a.Hit, &b.Hit) })
	return r.rows
}
