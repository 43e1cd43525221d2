package aggregate

import (
	"iter"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/heap"
)

type sortKey struct {
	name       string
	descending bool
	column     int
}

// compareRows orders two rows of an aggregation by the sort keys. Ties are broken by column 0, the rank, which is
// unique, so that the order does not depend on the shards. Missing values come last in both directions.
func compareRows(keys []sortKey, a, b []value) int {
	for _, key := range keys {
		x, y := a[key.column], b[key.column]
		switch order := expression.Order(x, y); {
		case order == 0:
		// expression.Order puts a missing value first, so negating the order puts it last.
		case key.descending || x.Kind() == expression.KindMissing || y.Kind() == expression.KindMissing:
			return -order
		default:
			return order
		}
	}
	return expression.Order(a[rank], b[rank])
}

// top keeps the first rows in an order.
type top struct {
	keys  []sortKey
	limit int

	rows     heap.Heap[uint8, []value] // once there are limit rows, the last of them is on top; only keys order them
	rowBytes int
}

type keptRow = heap.Item[uint8, []value]

// admits needs only the keys and the rank of a row.
func (t *top) admits(row []value) bool {
	return len(t.rows) < t.limit || t.limit > 0 && compareRows(t.keys, row, t.rows[0].Value) < 0
}

// offer keeps a copy of row if it is among the first t.limit rows so far in the sort order. At the limit it replaces
// the last row, which is on top of the heap, and reuses that row's slice.
func (t *top) offer(row []value) {
	if !t.admits(row) {
		return
	}
	var kept []value
	if t.rowBytes += rowBytes(row); len(t.rows) == t.limit {
		kept = t.rows[0].Value
		t.rowBytes -= rowBytes(kept)
	}
	compare := func(a, b []value) int { return compareRows(t.keys, a, b) }
	t.rows.Keep(keptRow{Value: append(kept[:0], row...)}, t.limit, compare)
}

// append encodes the kept rows for a shard's partial result: their number, then all their values. The rows are not
// sorted, since the receiver offers each to its own heap.
func (t *top) append(dst []byte) []byte {
	dst = appendCount(dst, len(t.rows))
	for _, row := range t.rows {
		for _, v := range row.Value {
			dst = v.Append(dst)
		}
	}
	return dst
}

func decodeRow(d *codec.Decoder, row []value) []value {
	for i := range row {
		row[i] = expression.Decode(d)
	}
	return row
}

func rowBytes(row []value) int {
	bytes := entryBytes
	for _, v := range row {
		bytes += v.Bytes()
	}
	return bytes
}

// sorter is the collector of SORTBY and LIMIT.
type sorter struct {
	top
	run    *run
	offset int
}

func newSorter(r *run, w window) *sorter {
	return &sorter{top: top{keys: w.keys, limit: w.offset + w.count}, run: r, offset: w.offset}
}

// collect offers the current row to the top rows of SORTBY and LIMIT. It first loads only the sort keys and the rank,
// which breaks ties. The other columns may need the document to be read, so they are loaded only if the row is among
// the first so far.
func (s *sorter) collect() {
	r := s.run
	r.get(rank)
	for _, key := range s.keys {
		r.get(key.column)
	}
	if s.admits(r.row) {
		for column := range r.row {
			r.get(column)
		}
		s.offer(r.row)
		r.check(s.rowBytes)
	}
}

// append allocates once. Growing step by step would leave four times the result as garbage.
func (s *sorter) append(dst []byte) []byte { return s.top.append(slices.Grow(dst, s.rowBytes)) }

func (s *sorter) merge(d *codec.Decoder) {
	for range entries(d) {
		if s.offer(decodeRow(d, s.run.row)); !s.run.check(s.rowBytes) {
			return
		}
	}
}

// drain sorts the rows that SORTBY and LIMIT have kept, and yields those after LIMIT's offset to the next stage. It
// releases each row once it is yielded. After a timeout the order is meaningless, and the caller sees the run's error.
func (s *sorter) drain() iter.Seq[[]value] {
	slices.SortFunc(s.rows, func(a, b keptRow) int {
		if !s.run.work(entryBytes) {
			return 0 // ends the sort quickly
		}
		return compareRows(s.keys, a.Value, b.Value)
	})
	return func(yield func([]value) bool) {
		for i := s.offset; i < len(s.rows) && yield(s.rows[i].Value); i++ {
			s.rows[i].Value = nil // the next stage has its own copy
		}
	}
}
