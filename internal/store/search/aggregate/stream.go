package aggregate

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/expression"
)

// Stream runs a plan on one document at a time. The caller sorts the documents and applies the LIMIT.
type Stream struct {
	Offset, Count int
	// Filters means that a FILTER precedes the LIMIT.
	Filters bool

	plan          *Plan
	keys          []sortKey
	computesKeys  bool
	before, after *run // the stages around SORTBY and LIMIT
}

// NewStream returns a runner that computes the plan's rows one document at a time, so that a cursor of FT.AGGREGATE
// need not hold its whole result. It returns nil if a row depends on other documents, as with GROUPBY or KNN.
func (p *Plan) NewStream(goOn func() bool) *Stream {
	w, first := p.streamed, p.stages[0]
	if w == nil {
		return nil
	}
	if p.countsOnly {
		w = &window{keys: w.keys}
	}
	// The caller sorts and applies the LIMIT, so this copy of the stage collects nothing.
	first.newCollector = nil
	return &Stream{
		Offset: w.offset, Count: w.count, plan: p, keys: w.keys,
		Filters:      slices.ContainsFunc(first.computations, func(c computation) bool { return c.column == none }),
		computesKeys: slices.ContainsFunc(w.keys, func(k sortKey) bool { return first.sources[k.column] == nil }),
		before:       newRun(first, &budget{goOn: goOn, maxBytes: p.maxBytes}),
		after:        newRun(p.stages[1], &budget{goOn: goOn, maxBytes: p.maxBytes}),
	}
}

// AppendPosition appends a document's position in a cursor of FT.AGGREGATE: bytes that sort like its row under SORTBY,
// and end with its key, which breaks ties. It runs the APPLY and FILTER steps only if SORTBY needs their results. ok is
// false if one of them has dropped the row.
func (s *Stream) AppendPosition(dst []byte, d *Document) (_ []byte, ok bool, _ error) {
	r := s.before
	if r.open(d); s.computesKeys && !r.process() {
		return dst, false, r.err
	}
	for _, key := range s.keys {
		v, start := r.get(key.column), len(dst)
		// Inverting the bytes reverses the order. It also puts a missing value last in both directions.
		if dst = appendOrdered(dst, v); key.descending || v.Kind() == expression.KindMissing {
			for i := start; i < len(dst); i++ {
				dst[i] = ^dst[i]
			}
		}
	}
	return append(dst, d.Key...), r.err == nil, r.err
}

// appendOrdered appends an encoding of v whose bytes sort like [expression.Order]. No encoding is a prefix of another,
// so several sort keys can be concatenated into a cursor's position.
func appendOrdered(dst []byte, v value) []byte {
	switch dst = append(dst, byte(v.Kind())); v.Kind() {
	case expression.KindNumber:
		// Inverting a negative float's bits, and setting the sign bit of any other, gives integers in the same order.
		n, _ := v.Float()
		var code uint64 // of NaN
		if n < 0 {
			code = ^math.Float64bits(n)
		} else if n >= 0 {
			code = math.Float64bits(n) | 1<<63
		}
		return binary.BigEndian.AppendUint64(dst, code)
	case expression.KindString:
		// A zero byte is escaped as 0 1, so that the terminator 0 0 sorts before any continuation.
		for _, b := range []byte(v.Text()) {
			if dst = append(dst, b); b == 0 {
				dst = append(dst, 1)
			}
		}
		return append(dst, 0, 0)
	case expression.KindList:
		for _, item := range slices.Collect(v.Items) {
			dst = appendOrdered(append(dst, 1), item)
		}
		return append(dst, 0)
	}
	return dst
}

// Row runs the steps of an FT.AGGREGATE cursor on one document, and returns its row. counts is false if a FILTER before
// the LIMIT drops the document. The row is a nil reply if a step after the LIMIT drops it. It is an error reply if such
// a step fails, because the shard does not know whether the row is within the LIMIT, and only then does the error
// matter.
func (s *Stream) Row(d *Document) (row command.Reply, counts bool, _ error) {
	if s.before.open(d); !s.before.process() {
		return row, false, s.before.err
	}
	r := s.after
	for column := range r.row {
		r.row[column] = s.before.get(column)
	}
	if s.before.err != nil {
		return row, false, s.before.err
	}
	// The previous row's memory and error do not carry over to this row.
	if r.heldBytes, r.err = 0, nil; r.process() {
		row = s.plan.rowReply(r)
	}
	if failure, ok := errors.AsType[*katakv.Error](r.err); ok {
		return command.ErrorReply(failure), true, nil
	}
	return row, true, r.err
}
