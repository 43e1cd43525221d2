package aggregate

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Shard computes the partial result of one shard.
type Shard struct{ run *run }

// NewShard starts the plan on a shard. The work ends with [ErrStopped] once goOn returns false.
func (p *Plan) NewShard(goOn func() bool) *Shard {
	return &Shard{newRun(p.stages[0], &budget{goOn: goOn, maxBytes: p.maxBytes, scope: " in one shard"})}
}

// Add processes a document, and copies what it keeps. After an error the Shard is unusable.
func (s *Shard) Add(d *Document) error {
	s.run.open(d)
	s.run.process()
	return s.run.err
}

// Bytes returns the most memory that the rows or groups have taken so far.
func (s *Shard) Bytes() int { return s.run.peakBytes }

// Finish returns the partial result. Counts and lengths are uvarints, and the plan determines the rest:
//
//	partial = passed-rows count (row... | group...)
//	row     = value...
//	group   = value... reducer-state...
func (s *Shard) Finish() []byte { return s.run.collector.append(appendCount(nil, s.run.passed)) }

// Result is the outcome of an aggregation.
type Result struct {
	// Total counts the rows before the last SORTBY or LIMIT, unless a GROUPBY follows. Otherwise it is len(Rows).
	Total int64
	Rows  []command.Reply // a map for each row
}

// Merge completes FT.AGGREGATE on the client's node. It merges the partial results (groups or top rows) of all shards,
// and runs the remaining stages, each on the rows of the previous one. It clears partials as it goes, so that their
// memory is released. It stops with [ErrStopped] once goOn returns false.
func (p *Plan) Merge(partials [][]byte, goOn func() bool) (Result, error) {
	b := &budget{goOn: goOn, maxBytes: p.maxBytes}
	r := newRun(p.stages[0], b)
	for i, partial := range partials {
		partials[i] = nil
		d := &codec.Decoder{Data: partial}
		r.passed += int64(d.Uvarint(maxRows))
		if r.collector.merge(d); d.Failed || len(d.Data) > 0 {
			b.fail(command.Malformed("partial result of an aggregation"))
		}
	}
	result := Result{Total: r.passed}
	for i := 1; i < len(p.stages) && b.err == nil; i++ {
		rows, position := r.collector.drain(), 0.0
		r = newRun(p.stages[i], b)
		for row := range rows {
			if b.err != nil {
				break
			}
			copy(r.row, row)
			// A row's position breaks ties in this stage, which makes its sort stable.
			r.row[rank], position = expression.Number(position), position+1
			// Only the last stage has no collector: its rows are the result.
			if r.process() && r.collector == nil && !p.countsOnly {
				result.Rows = append(result.Rows, p.rowReply(r))
			}
		}
		if i == p.counted {
			result.Total = r.passed
		}
	}
	if b.err != nil {
		return Result{}, b.err
	}
	return result, nil
}

// rowReply converts the current row of an aggregation's last stage to a reply: the map of its properties. With
// WITHSORTKEYS it is an array of the first sort key and that map. As in Redis, the key is a number after #, text after
// $, or nil.
func (p *Plan) rowReply(r *run) command.Reply {
	properties := p.propertiesReply(r)
	if !p.sortKeys {
		return properties
	}
	var key command.Reply
	switch v := r.row[p.sortKey]; {
	case p.sortKey == none:
	case v.Kind() == expression.KindNumber:
		n, _ := v.Float()
		key = command.BulkReply(append([]byte("#"), syntax.FormatScore(n)...))
	case v.Kind() == expression.KindString:
		key = command.BulkReply([]byte("$" + v.Text()))
	}
	r.hold(key.Bytes())
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{key, properties}}
}

// propertiesReply returns the properties of an aggregation's current row as a map, without the missing ones. With LOAD
// *, the fields of the hash follow, unless a property has the same name. The reply is charged to the run's memory
// limit.
func (p *Plan) propertiesReply(r *run) command.Reply {
	reply := command.Reply{Kind: command.ReplyMap, Array: make([]command.Reply, 0, 2*len(p.outputs))}
	r.hold(reply.Bytes())
	for _, o := range p.outputs {
		v, name := r.row[o.column], command.BulkReply(o.name)
		if r.hold(name.Bytes()) && v.Kind() != expression.KindMissing {
			reply.Array = append(reply.Array, name, valueReply(r, v))
		}
	}
	if p.pairs == none {
		return reply
	}
	for pairs := valueReply(r, r.row[p.pairs]).Array; len(pairs) > 1 && r.work(len(p.outputs)); pairs = pairs[2:] {
		if !slices.ContainsFunc(p.outputs, func(o output) bool { return bytes.Equal(o.name, pairs[0].Bulk) }) {
			reply.Array = append(reply.Array, pairs[:2]...)
		}
	}
	return reply
}

// valueReply converts a value of an aggregation to a reply, and charges that to the run's memory limit. Numbers and
// strings become bulk strings, a list becomes an array, and null a nil reply.
func valueReply(r *run, v value) (reply command.Reply) {
	if v.Kind() != expression.KindList {
		if v.Exists() {
			reply = command.BulkReply([]byte(v.Text()))
		}
		r.hold(reply.Bytes())
		return reply
	}
	reply.Kind = command.ReplyArray
	for item := range v.Items {
		if reply.Array = append(reply.Array, valueReply(r, item)); r.err != nil {
			break
		}
	}
	return reply
}

func appendCount[N int | int64 | uint64](dst []byte, n N) []byte {
	return binary.AppendUvarint(dst, uint64(n))
}

func appendFloat(dst []byte, n float64) []byte { return expression.Number(n).Append(dst) }

func decodeFloat(d *codec.Decoder) float64 {
	n, _ := expression.Decode(d).Float()
	return n
}

// entries reads the number of entries in a shard's partial result, and returns an iterator that runs that often. The
// loop's body decodes each entry. The count may not exceed the remaining bytes and the loop ends once decoding fails,
// so malformed input cannot make it long.
func entries(d *codec.Decoder) func(yield func() bool) {
	return func(yield func() bool) {
		for range d.Uvarint(uint64(len(d.Data))) {
			if d.Failed || !yield() {
				return
			}
		}
	}
}
