package aggregate

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/syntax"
)

// reducer is the state of one REDUCE in one group. Its result must not depend on the order of add and merge.
type reducer interface {
	// add takes the run's current row. columns are those of the reducer's properties.
	add(r *run, columns []int)
	append(dst []byte) []byte
	merge(d *codec.Decoder)
	// bytes estimates the memory beyond a small constant.
	bytes() int
	// result is called once, at the end.
	result() value
}

// reduction is a REDUCE clause.
type reduction struct {
	name       string
	properties []string
	columns    []int
	newReducer func() reducer
	picks      picking
}

// picking says whether the result of a reducer consists of values of its first property.
type picking uint8

const (
	picksNothing picking = iota
	picksOne
	picksList
)

var pickers = map[string]picking{"FIRST_VALUE": picksOne, "RANDOM_SAMPLE": picksList, "TOLIST": picksList}

// plainReducers have one property and no other argument.
var plainReducers = map[string]func() reducer{
	"AVG":               func() reducer { return &moments{finish: (*moments).mean} },
	"COUNT_DISTINCT":    func() reducer { return &distinct{values: map[value]struct{}{}} },
	"COUNT_DISTINCTISH": func() reducer { return &cardinality{hashes: map[uint64]struct{}{}} },
	"MAX":               func() reducer { return &extreme{sign: -1, lowest: math.Inf(1)} },
	"MIN":               func() reducer { return &extreme{sign: 1, lowest: math.Inf(1)} },
	"STDDEV":            func() reducer { return &moments{finish: (*moments).deviation, squares: new(exact)} },
	"SUM":               func() reducer { return &moments{finish: (*moments).total} },
	"TOLIST":            func() reducer { return &distinct{values: map[value]struct{}{}, list: true} },
}

// parseReduction parses one REDUCE clause of FT.AGGREGATE's GROUPBY: the function, its counted arguments and an
// optional AS name. Without a name, the result gets the one that Redis generates. The returned newReducer creates the
// function's state for each group. Errors are recorded in w.
func parseReduction(w *words) (r reduction) {
	function := strings.ToUpper(w.next())
	args := w.counted(function)
	var parts []string
	for _, arg := range args.rest {
		parts = append(parts, strings.TrimLeft(string(arg), "@"))
	}
	r.name = w.alias(strings.ToLower("__generated_alias" + function + strings.Join(parts, ",")))
	// Some reducers return values of their input. The planner runs those twice for a JSON path with several matches.
	r.picks = pickers[function]
	property := func() { r.properties = append(r.properties, args.property()) }
	switch function {
	case "COUNT":
		r.newReducer = func() reducer { return new(counter) }
	case "FIRST_VALUE":
		var keys []sortKey
		if property(); args.take("by") {
			property()
			keys = []sortKey{{column: choiceKey, descending: args.descending()}}
		}
		r.newReducer = func() reducer { return &firstValue{choice{top{keys: keys, limit: 1}}} }
	case "RANDOM_SAMPLE":
		property()
		empty := top{keys: []sortKey{{column: choiceKey}}, limit: args.number()}
		args.require(empty.limit <= MaxSample, fmt.Sprint("the sample size must be at most ", MaxSample))
		r.newReducer = func() reducer { return &sample{choice{empty}} }
	case "QUANTILE":
		property()
		fraction, ok := syntax.ParseDouble([]byte(args.next()))
		args.require(ok && 0 <= fraction && fraction <= 1, "the quantile must be between 0 and 1")
		if args.more() {
			args.number() // the size of a buffer in Redis
		}
		r.newReducer = func() reducer { return &quantile{fraction: fraction} }
	case "COLLECT", "HLL", "HLL_SUM":
		w.fail(katakv.Errorf(katakv.CodeUnsupported, "the reducer %s is not supported", function))
	default:
		if r.newReducer = plainReducers[function]; r.newReducer == nil {
			w.fail(syntax.Invalidf("No such reducer: %s", echo(function)))
		}
		property()
	}
	args.require(!args.more(), "too many arguments")
	return r
}

// eachNumber passes a value, or the items of a list, to f. It skips what is not numeric.
func eachNumber(v value, f func(float64)) {
	for item := range v.Items {
		if n, ok := item.Float(); ok {
			f(n)
		}
	}
}

// counter is COUNT.
type counter struct{ rows uint64 }

func (c *counter) add(*run, []int)          { c.rows++ }
func (c *counter) append(dst []byte) []byte { return appendCount(dst, c.rows) }
func (c *counter) merge(d *codec.Decoder)   { c.rows += d.Uvarint(maxRows) }
func (c *counter) bytes() int               { return 0 }
func (c *counter) result() value            { return expression.Number(float64(c.rows)) }

// extreme is MIN, or with a negative sign MAX. It skips NaN.
type extreme struct{ sign, lowest float64 }

func (e *extreme) add(r *run, columns []int) { eachNumber(r.get(columns[0]), e.include) }
func (e *extreme) append(dst []byte) []byte  { return e.result().Append(dst) }
func (e *extreme) merge(d *codec.Decoder)    { e.include(decodeFloat(d)) }
func (e *extreme) bytes() int                { return 0 }
func (e *extreme) result() value             { return expression.Number(e.sign * e.lowest) }

func (e *extreme) include(n float64) {
	if e.sign*n < e.lowest {
		e.lowest = e.sign * n
	}
}

// distinct is COUNT_DISTINCT, or TOLIST, which flattens lists.
type distinct struct {
	list       bool
	values     map[value]struct{}
	valueBytes int
}

// add adds the current row's value to the set of COUNT_DISTINCT, or each of its items to that of TOLIST. One list can
// be large, so the memory limit is checked after each item. The caller charges the growth only afterwards.
func (s *distinct) add(r *run, columns []int) {
	v, before := r.get(columns[0]), s.valueBytes
	if !s.list {
		s.include(v)
		return
	}
	for item := range v.Items {
		if s.include(item); !r.check(r.heldBytes + s.valueBytes - before) {
			return
		}
	}
}

func (s *distinct) include(v value) {
	if _, known := s.values[v]; !known && v.Exists() {
		s.values[v] = struct{}{}
		s.valueBytes += entryBytes + v.Bytes()
	}
}

func (s *distinct) sorted() []value { return slices.SortedFunc(maps.Keys(s.values), expression.Order) }

func (s *distinct) append(dst []byte) []byte {
	dst = appendCount(dst, len(s.values))
	for _, v := range s.sorted() {
		dst = v.Append(dst)
	}
	return dst
}

func (s *distinct) merge(d *codec.Decoder) {
	for range entries(d) {
		s.include(expression.Decode(d))
	}
}

func (s *distinct) bytes() int { return 10*entryBytes + s.valueBytes }

func (s *distinct) result() value {
	if s.list {
		return expression.List(slices.Values(s.sorted()))
	}
	return expression.Number(float64(len(s.values)))
}

// choice keeps the values of the first rows in some order.
type choice struct{ top }

// The columns of a choice, after the rank.
const (
	choiceKey = 1 + iota
	choiceValue
	choiceWidth
)

func (c *choice) merge(d *codec.Decoder) {
	for range entries(d) {
		c.offer(decodeRow(d, make([]value, choiceWidth)))
	}
}

func (c *choice) bytes() int { return 2*entryBytes + c.rowBytes }

// firstValue is FIRST_VALUE.
type firstValue struct{ choice }

// add offers the current row to the reducer FIRST_VALUE, which keeps the value of the row that sorts first by the
// optional BY property, columns[1]. The row's rank breaks ties, so the result does not depend on the order of arrival.
// The value itself, columns[0], is loaded only if the row is the best so far.
func (f *firstValue) add(r *run, columns []int) {
	row := []value{rank: r.get(rank), choiceValue: {}}
	// A null stays missing, so that it sorts last in both directions.
	if len(columns) > 1 && r.get(columns[1]).Exists() {
		row[choiceKey] = r.get(columns[1])
	}
	if f.admits(row) {
		row[choiceValue] = r.get(columns[0])
		f.offer(row)
	}
}

func (f *firstValue) result() value {
	if len(f.rows) == 0 || !f.rows[0].Value[choiceValue].Exists() {
		return expression.Null()
	}
	return f.rows[0].Value[choiceValue]
}

// sample is RANDOM_SAMPLE. Each value draws a number, seeded by its row's rank, and the lowest numbers win.
type sample struct{ choice }

// add offers the current row's value, or each item of a list, to the reducer RANDOM_SAMPLE, which keeps the values with
// the lowest random numbers. The numbers are seeded by the row's rank, which identifies it. So the sample does not
// depend on how rows are divided among shards, and samples can be merged.
func (s *sample) add(r *run, columns []int) {
	random := rand.NewPCG(hash(r.get(rank)), 0)
	for item := range r.get(columns[0]).Items {
		if item.Exists() {
			drawn := expression.Number(float64(random.Uint64()))
			s.offer([]value{rank: r.get(rank), choiceKey: drawn, choiceValue: item})
		}
	}
}

// result returns the values that RANDOM_SAMPLE has kept, as a list. They are sorted by their random numbers, so that
// the order does not depend on how rows arrived.
func (s *sample) result() value {
	slices.SortFunc(s.rows, func(a, b keptRow) int { return compareRows(s.keys, a.Value, b.Value) })
	values := make([]value, len(s.rows))
	for i, row := range s.rows {
		values[i] = row.Value[choiceValue]
	}
	return expression.List(slices.Values(values))
}
