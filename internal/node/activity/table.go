package activity

import (
	"cmp"
	"slices"
	"time"
)

// tableRows bounds a table. Anything with more than 2/tableRows of the total weight is sure to have a row.
const tableRows = 1024

// table keeps the heaviest items of a stream in bounded memory. It is the Misra-Gries summary with batched evictions:
// when it is full, the lighter half is dropped. A row's value covers the time since the row was added, so it never
// overstates. The zero value is empty.
type table[K comparable, V any] struct {
	index map[K]int
	rows  []row[K, V]
	ranks []int64 // by row: its weight, less the medians at which the table was halved
}

// row is an item of a table. Its fields are exported for encoding.
type row[K comparable, V any] struct {
	Key    K
	Weight int64
	Value  V
}

// add adds weight to an item of the heavy-hitters table, such as a key or a client. If the item is new and the table is
// full, the lighter half of the rows is evicted first. It returns a pointer to the item's value, which is valid until
// the next call.
func (t *table[K, V]) add(key K, weight int64) *V {
	at, found := t.index[key]
	if !found {
		if t.index == nil {
			t.index = make(map[K]int)
		}
		if len(t.rows) == tableRows {
			t.halve()
		}
		at = len(t.rows)
		t.index[key], t.rows, t.ranks = at, append(t.rows, row[K, V]{Key: key}), append(t.ranks, 0)
	}
	t.rows[at].Weight += weight
	t.ranks[at] += weight
	return &t.rows[at].Value
}

// halve is the eviction step of the Misra-Gries summary: it drops the rows whose rank is at most the median, which
// frees at least half of the table. It subtracts the median from the remaining ranks, so that formerly heavy items age
// out and new ones can compete. The reported weights stay unchanged.
func (t *table[K, V]) halve() {
	sorted := slices.Clone(t.ranks)
	slices.Sort(sorted)
	median, kept := sorted[len(sorted)/2], 0
	clear(t.index)
	for i, rank := range t.ranks {
		if rank > median {
			t.rows[kept], t.ranks[kept], t.index[t.rows[i].Key] = t.rows[i], rank-median, kept
			kept++
		}
	}
	t.rows, t.ranks = t.rows[:kept], t.ranks[:kept]
}

// merged returns the heaviest limit items of several lists, in descending order. merge combines the values of one item;
// nil keeps the first.
func merged[K comparable, V any](limit int, merge func(*V, V), lists ...[]row[K, V]) (all []row[K, V]) {
	index := make(map[K]int)
	for _, r := range slices.Concat(lists...) {
		at, found := index[r.Key]
		if !found {
			index[r.Key], all = len(all), append(all, r)
			continue
		}
		if all[at].Weight += r.Weight; merge != nil {
			merge(&all[at].Value, r.Value)
		}
	}
	slices.SortStableFunc(all, func(a, b row[K, V]) int { return cmp.Compare(b.Weight, a.Weight) })
	return all[:min(len(all), limit)]
}

// vote finds the item that has most of the weight, if there is one (Boyer and Moore's majority vote).
type vote[T comparable] struct {
	Leader T
	Lead   int64
}

// merge is the step of the weighted Boyer-Moore majority vote, which finds a key's main client or a client's main
// command in constant memory. Votes for the same item add up. Votes for different items cancel out, and the heavier
// item keeps the difference.
func (v *vote[T]) merge(other vote[T]) {
	switch {
	case v.Leader == other.Leader:
		v.Lead += other.Lead
	case v.Lead > other.Lead:
		v.Lead -= other.Lead
	default:
		v.Leader, v.Lead = other.Leader, other.Lead-v.Lead
	}
}

// window is a sliding window of two generations: it covers between one and two periods.
type window[T any] struct {
	previous, current T
	// began is the start of the current generation, and since that of the window.
	began, since time.Time
}

// at advances a sliding window of two generations to now, and returns the generation for new samples. After one period
// the current generation becomes the previous one. After two periods without a call both are obsolete, and the window
// starts empty.
func (w *window[T]) at(now time.Time, period time.Duration) *T {
	switch age := now.Sub(w.began); {
	case age >= 2*period:
		*w = window[T]{began: now, since: now}
	case age >= period:
		*w = window[T]{previous: w.current, began: w.began.Add(period), since: w.began}
	}
	return &w.current
}
