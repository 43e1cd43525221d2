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

// NewStream returns nil if a row depends on other documents, as with GROUPBY or KNN.
func (p *Plan) NewStream(goOn func() bool) *Stream {
	w, first := p.streamed, p.stages[0]
	if w == nil {
		return nil
	}
	first.newCollector = nil
	return &Stream{
		Offset: w.offset, Count: w.count, plan: p, keys: w.keys,
		Filters:      slices.ContainsFunc(first.computations, func(c computation) bool { return c.column == none }),
		computesKeys: slices.ContainsFunc(w.keys, func(k sortKey) bool { return first.sources[k.column] == nil }),
		before:       newRun(first, &budget{goOn: goOn, maxBytes: p.maxBytes}),
		after:        newRun(p.stages[1], &budget{goOn: goOn, maxBytes: p.maxBytes}),
	}
}

// AppendPosition appends bytes that sort like the document's row, and end with its key. It runs steps only if SORTBY
// needs their results. ok is false if one of them has dropped the row.
func (s *Stream) AppendPosition(dst []byte, d *Document) (_ []byte, ok bool, _ error) {
	r := s.before
	if r.open(d); s.computesKeys && !r.process() {
		return dst, false, r.err
	}
	for _, key := range s.keys {
		v, start := r.get(key.column), len(dst)
		if dst = appendOrdered(dst, v); key.descending || v.Kind() == expression.KindMissing {
			for i := start; i < len(dst); i++ {
				dst[i] = ^dst[i]
			}
		}
	}
	return append(dst, d.Key...), r.err == nil, r.err
}

// appendOrdered encodes values so that they sort by [expression.Order], and none is a prefix of another.
func appendOrdered(dst []byte, v value) []byte {
	switch dst = append(dst, byte(v.Kind())); v.Kind() {
	case expression.KindNumber:
		n, _ := v.Float()
		var code uint64 // of NaN
		if n < 0 {
			code = ^math.Float64bits(n)
		} else if n >= 0 {
			code = math.Float64bits(n) | 1<<63
		}
		return binary.BigEndian.AppendUint64(dst, code)
	case expression.KindString:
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

// Row reports whether a document counts toward the LIMIT, and returns its row. That is a nil reply if a later step
// drops it. It is an error reply if a later step fails, which matters only for rows within the LIMIT.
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
	if r.heldBytes, r.err = 0, nil; r.process() {
		row = s.plan.rowReply(r)
	}
	if failure, ok := errors.AsType[*katakv.Error](r.err); ok {
		return command.ErrorReply(failure), true, nil
	}
	return row, true, r.err
}
