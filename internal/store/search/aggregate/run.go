package aggregate

import (
	"cmp"
	"errors"
	"iter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// ErrStopped means that goOn has returned false.
var ErrStopped = errors.New("the aggregation was stopped")

// budget is shared by the stages of one execution. It keeps the first error, after which values are meaningless.
type budget struct {
	goOn     func() bool
	maxBytes int
	scope    string // where maxBytes applies, for the error

	untilPoll int
	peakBytes int
	err       error
}

// work accounts for processing some bytes of an aggregation, and reports whether to continue. It calls goOn, which
// checks for a timeout or cancellation, only once in pollBytes, to keep that check off the hot path.
func (b *budget) work(bytes int) bool {
	if b.untilPoll -= bytes; b.untilPoll < 0 && b.err == nil {
		if b.untilPoll = pollBytes; !b.goOn() {
			b.err = ErrStopped
		}
	}
	return b.err == nil
}

func (b *budget) fail(err error) { b.err = cmp.Or(b.err, err) }

// collector holds what a stage must see completely before the next stage can begin.
type collector interface {
	// collect takes the current row of its run.
	collect()
	// append encodes the state.
	append(dst []byte) []byte
	// merge adds an encoded state.
	merge(d *codec.Decoder)
	// drain yields the leading columns of the next stage's rows. It may reuse the slice.
	drain() iter.Seq[[]value]
}

// run executes one stage, one row at a time.
type run struct {
	stage
	*budget
	collector collector

	row           []value
	unloaded      []bool // by column
	document      *Document
	content       schema.Content
	hasContent    bool
	loadedBytes   int
	computedBytes int
	scratch       [2]exact // saves sums two allocations per row

	passed    int64 // rows that no FILTER has dropped
	heldBytes int
}

func newRun(s stage, b *budget) *run {
	r := &run{stage: s, budget: b, row: make([]value, len(s.sources)), unloaded: make([]bool, len(s.sources))}
	if s.newCollector != nil {
		r.collector = s.newCollector(r)
	}
	return r
}

// open makes a document the current row.
func (r *run) open(d *Document) {
	r.document, r.hasContent, r.loadedBytes = d, false, 0
	for i, source := range r.sources {
		r.unloaded[i] = source != nil
	}
}

// readContent returns the value of the current document. It reads the value from the shard at most once, and only when
// a column needs it. An error is recorded in the run.
func (r *run) readContent() schema.Content {
	if !r.hasContent {
		content, err := r.document.Content()
		r.content, r.hasContent = content, true
		r.fail(err)
	}
	r.work(len(r.content.JSON) + len(r.content.Pairs))
	return r.content
}

// process runs the stage's APPLY and FILTER steps on the current row, and then passes the row to the stage's collector
// (GROUPBY or SORTBY), if it has one. A computation without a column is a FILTER. process returns false if a FILTER has
// dropped the row or the run has failed.
func (r *run) process() bool {
	r.computedBytes = 0
	for _, c := range r.computations {
		v, err := c.evaluate(r)
		if r.fail(err); !r.work(entryBytes) || c.column == none && !v.True() {
			return false
		}
		if c.column != none {
			r.row[c.column] = v
		}
	}
	if r.passed++; r.collector != nil {
		r.collector.collect()
	}
	return r.work(entryBytes)
}

// get returns a column of the current row. It loads the column from the document on first use, so that rows that are
// filtered out or sorted out cost little. What one row loads counts toward the memory limit.
func (r *run) get(column int) value {
	if r.unloaded[column] && r.err == nil {
		r.row[column], r.unloaded[column] = r.sources[column](r), false
		r.loadedBytes += r.row[column].Bytes()
		r.check(r.loadedBytes)
	}
	r.work(r.row[column].Bytes())
	return r.row[column]
}

// Value implements [expression.Row].
func (r *run) Value(column int) (value, error) {
	v := r.get(column)
	return v, r.err
}

// Charge implements [expression.Row]. It counts a string that an expression has built toward the limit for one row, and
// returns the run's error if there is one.
func (r *run) Charge(bytes int) error {
	if r.computedBytes += bytes; r.computedBytes > expression.MaxComputedBytes {
		r.fail(expression.ErrTooLarge)
	}
	r.work(entryBytes + bytes)
	return r.err
}

// hold accounts for memory that outlives the current row, and reports whether to continue. bytes may be negative.
func (r *run) hold(bytes int) bool {
	r.heldBytes += bytes
	return r.check(r.heldBytes)
}

// check fails the aggregation if bytes, the memory that the caller holds in total, exceeds the limit. It reports
// whether to continue.
func (b *budget) check(bytes int) bool {
	b.peakBytes = max(b.peakBytes, bytes)
	if bytes > b.maxBytes && b.err == nil {
		b.err = katakv.Errorf(katakv.CodeTooLarge, "the aggregation needs more than %d MiB of memory%s; "+
			"narrow the query, load fewer fields, form fewer groups, lower LIMIT, or use WITHCURSOR without GROUPBY",
			b.maxBytes>>20, b.scope)
	}
	return b.work(entryBytes)
}
