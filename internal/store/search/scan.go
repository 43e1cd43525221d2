package search

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/match"
)

// A cursor computes its rows in batches, with one request for each. Segments are not sorted, so finding the next rows
// takes a pass over all matches. One such round therefore lists the keys for many batches (listing.go), and the round
// of a batch only looks up its keys. Nothing refers to a shard or a segment, so those may change between rounds.

// Scan is the progress of a cursor. After a failed request, another one can continue it.
type Scan struct {
	// CapacityBytes limits the memory of the next list of keys, and of the next batch.
	CapacityBytes int
	// Total is the number of matches at the start.
	Total int64
	// Rows are those of the last batch, encoded by [command.AppendReply]. There may be none.
	Rows [][]byte
	// Done means that no batch follows.
	Done bool

	statistics *match.Statistics // of the first request, so that scores keep their order
	best       bestScore         // likewise
	keys       []byte            // listed but not yet read, each as a bytes value
	listBytes  int
	after      []byte // the position of the last listed key; nil at the start
	listedAll  bool
	batchKeys  int
	counted    int // rows so far, for LIMIT
}

// NeedsList reports whether the next request lists keys. More memory then saves passes over the index.
func (s *Scan) NeedsList() bool { return len(s.keys) == 0 && !s.listedAll }

// Narrow makes the next batch a single row, which may then use all of a request's memory. It returns false if that
// changes nothing.
func (s *Scan) Narrow() bool {
	wasWider := s.batchKeys > 1
	s.batchKeys = 1
	return wasWider
}

// Bytes returns the memory that the scan keeps, without its rows.
func (s *Scan) Bytes() int { return s.listBytes + len(s.after) }

// Continue makes the request compute the next batch of an earlier request with the same arguments.
func (r *Request) Continue(s *Scan) { r.Scan, r.match.Statistics, r.best = s, s.statistics, s.best }

// batch is FT.AGGREGATE WITHCURSOR without GROUPBY and KNN.
type batch struct {
	*Request
	stream *aggregate.Stream
	asked  int // keys
}

func (b *batch) targetBytes() int {
	return min(batchBytes, b.Scan.CapacityBytes, b.memory.Bytes/maxSkew)
}

// encodeRound appends the parameters of a cursor's next round to the message for all shards. If no listed keys are
// left, the shards are to list the keys after the last position. Otherwise they are to compute the rows of the next
// keys. Every shard gets all those keys, and skips the ones that it does not own.
//
//	flag(lists) count(bytes for each shard) (flag [bytes(position to list after)] | list(keys))
func (b *batch) encodeRound(e *encoder) {
	s := b.Scan
	if e.flag(s.NeedsList()) {
		e.count(min(b.memory.Bytes/2, s.CapacityBytes) / b.shards) // the other half is for merging
		if e.flag(s.after != nil) {
			e.bytes(s.after)
		}
		return
	}
	var keys [][]byte
	for d := newDecoder(s.keys); d.more() && len(keys) < s.batchKeys && len(s.keys)-len(d.Data) < batchBytes; {
		keys = append(keys, d.Bytes())
	}
	b.asked = len(keys)
	e.count(maxSkew * b.targetBytes() / b.shards)
	e.list(keys)
}

// answer runs one round of an FT.AGGREGATE cursor on one shard. It either lists the next keys (see list), or computes
// the rows of the keys in the message, in their order, until the rows exceed the given size. Keys of other shards and
// keys that no longer match have no row. The answer says how many keys it has covered, and numbers them from zero:
//
//	count(keys covered) {count(key) bytes(row)}*
func (b *batch) answer(d *decoder, view View) ([]byte, error) {
	lists, capacity := d.flag(), d.count()
	if lists {
		return b.list(d, view, capacity)
	}
	matches, err := b.lookUp(d.list(), view)
	if err = cmp.Or(d.err(), err); err != nil {
		return nil, err
	}
	var e, rows, encoded encoder
	covered, documentOf := 0, b.documents(view)
	for ; covered < len(matches) && len(rows) <= capacity; covered++ {
		if matches[covered] == nil {
			continue
		}
		row, counts, err := b.stream.Row(documentOf(matches[covered]))
		if err != nil {
			return nil, err
		}
		if counts {
			encoded = command.AppendReply(encoded[:0], &row)
			rows.count(covered)
			rows.bytes(encoded)
		}
		err = view.Holding.holdResults(answerCopies * len(rows))
		if err != nil {
			return nil, err
		}
	}
	e.count(covered)
	return append(e, rows...), nil
}

// lookUp runs a cursor's query on one shard, restricted to the keys of a batch. It returns the match of each key, in
// the order of keys, or nil if the key is in another shard or no longer matches.
func (b *batch) lookUp(keys [][]byte, view View) ([]*match.Row, error) {
	matches, numbers := make([]*match.Row, len(keys)), map[string]int{}
	// Empty but not nil: nil would mean no restriction.
	b.match.InKeys = [][]byte{}
	for i, key := range keys {
		if view.Slots == nil || view.Slots.Contains(slot.In(uint8(b.index.Database), key)) {
			numbers[string(key)], b.match.InKeys = i, append(b.match.InKeys, key)
		}
	}
	return matches, match.Each(view.Segments, b.query, b.match, b.goOn, func(row *match.Row) error {
		// match.Each reuses the row.
		kept := *row
		kept.Distances = slices.Clone(row.Distances)
		matches[numbers[string(row.Key)]] = &kept
		return nil
	})
}

// receive merges one round of the shards' answers into the progress of an FT.AGGREGATE cursor, on the client's node.
// The answers are either lists of the next keys or the rows of a batch. The request is done after the rows. After lists
// that yield keys, another round follows to compute their rows.
func (b *batch) receive(answers [][]byte) (done bool, err error) {
	s, lists := *b.Scan, b.Scan.NeedsList() // a copy, so that an error changes nothing
	// The cursor keeps the scoring statistics of its first request, so that scores keep their order between batches.
	s.Rows, s.statistics, s.best = nil, b.match.Statistics, b.best
	if lists {
		err = b.receiveKeys(&s, answers)
	} else {
		err = b.receiveRows(&s, answers)
	}
	if err != nil {
		return false, err
	}
	s.Done = s.listedAll && len(s.keys) == 0 || s.counted >= b.stream.Offset+b.stream.Count
	*b.Scan = s
	return s.Done || !lists || s.NeedsList(), nil
}

// receiveRows stores the next rows of an FT.AGGREGATE cursor in s, in the order of their keys, and applies LIMIT. A
// shard may have stopped early at its size limit. So only the keys that all shards have covered are consumed, and the
// rest stay for the next batch.
func (b *batch) receiveRows(s *Scan, answers [][]byte) error {
	rows, covered := make([][]byte, b.asked), b.asked
	for _, answer := range answers {
		d := newDecoder(answer)
		for covered = min(covered, d.count()); d.more(); {
			if i, row := d.count(), d.Bytes(); i < covered {
				rows[i] = row
			}
		}
		if d.Failed || covered == 0 {
			return errMalformed
		}
	}
	keys, size := newDecoder(s.keys), 1
	for _, row := range rows[:covered] {
		if keys.Bytes(); len(row) == 0 {
			continue
		}
		s.counted, size = s.counted+1, size+len(row)
		// A nil reply is a row that a step after LIMIT has dropped. An error counts only for a row within the LIMIT.
		switch kind, n := command.ReplyKind(row[0]), s.counted-b.stream.Offset; {
		case n <= 0 || n > b.stream.Count || kind == command.ReplyNil:
		case kind == command.ReplyError:
			failure, _, err := command.DecodeReply(row)
			return cmp.Or(err, error(failure.Err))
		default:
			s.Rows = append(s.Rows, slices.Clone(row)) // an unread row must not keep the whole answer
		}
	}
	// The next batch gets as many keys as should fill the target size, judging by these rows.
	s.keys, s.batchKeys = keys.Data, min(covered*b.targetBytes()/size+1, batchGrowth*covered, maxBatchKeys)
	return nil
}

// reply has no rows: the caller hands out those of the scan in pages.
func (b *batch) reply(protocol int) command.Reply {
	return RowsReply(aggregate.Result{Total: b.Scan.Total}, protocol)
}
