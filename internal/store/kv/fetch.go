package kv

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A fetch reads a key for a workspace on another node. Numbers are uvarints, and names and values have their length
// in front:
//
//	query:  revision  { flags  budget  from  to }
//	reply:  an array of the encoded record and one string for each range: complete (1 B)  { name  value }
//
// With revision zero the query accepts any record; otherwise the reply leaves the record out. The reply is nil if the
// key is absent or has another revision. It leaves out the last ranges if it is full, or has all subkeys already.
const (
	FetchDown   = 1 // the range is read in descending order
	FetchNeeded = 2 // its first subkey is returned even if it exceeds the budget
	FetchFew    = 4 // it ends after fewSubkeys subkeys

	// fewSubkeys is about how many elements a group of scripts takes from one end of a queue.
	fewSubkeys = 8

	// MaxFetchBytes is the budget of a whole fetch: half of what the replies to one request may hold.
	MaxFetchBytes = katakv.MaxReplyBytes / 2
	// FetchSubkeyCost is what a subkey counts besides its bytes, because reading many small subkeys takes time.
	FetchSubkeyCost = 64
)

var errNoFetch = katakv.Errorf(katakv.CodeInvalid, "malformed fetch request")

// FetchRange asks for the subkeys with names in [from, to), up to a budget in bytes. An empty to means no upper bound.
type FetchRange struct {
	Flags    uint64
	Budget   int
	From, To []byte
}

// EncodeFetch returns the query with which a cross-shard executor reads some ranges of a key's subkeys from the key's
// leader. The key must still have the given revision. Zero accepts any revision, and also asks for the key's record.
func EncodeFetch(revision katakv.Revision, ranges []FetchRange) []byte {
	query := binary.AppendUvarint(nil, uint64(revision))
	for _, r := range ranges {
		query = binary.AppendUvarint(binary.AppendUvarint(query, r.Flags), uint64(r.Budget))
		query = command.AppendBytes(command.AppendBytes(query, r.From), r.To)
	}
	return query
}

// Span returns the engine keys of the range within the span of all subkeys of a value.
func (r *FetchRange) Span(all engine.Span) engine.Span {
	prefix := all.Start[:len(all.Start):len(all.Start)]
	if all.Start = append(prefix, r.From...); len(r.To) > 0 {
		all.End = append(prefix, r.To...)
	}
	return all
}

// Fetch implements [internode.Shard]. It reads a key for a cross-shard executor on another node. The reply has the
// key's record, unless the query names a revision, and then a page of subkeys for each requested range, up to
// MaxFetchBytes in all. The reply is nil if the key is absent or has another revision.
func (it internodeTx) Fetch(key, query []byte) command.Reply {
	t := it.tx
	q := codec.Decoder{Data: query}
	revision, f := katakv.Revision(q.Uvarint(uint64(katakv.MaxRevision))), *t.read.lookup(key)
	if !f.present || revision != 0 && revision != f.record.Revision {
		return command.Reply{}
	}
	t.read.opened = true
	replies := []command.Reply{command.BulkReply([]byte{})}
	if revision == 0 {
		replies[0].Bulk = layout.AppendRecord(make([]byte, 0, f.record.Bytes()), &f.record)
	}
	of := f.record.ValueID(t.database, slot.In(t.database, key))
	for left := MaxFetchBytes; left > 0 && len(q.Data) > 0 && t.refusal == nil; {
		r := FetchRange{Flags: q.Uvarint(FetchDown | FetchNeeded | FetchFew), Budget: int(q.Uvarint(MaxFetchBytes))}
		if r.From, r.To = q.Bytes(), q.Bytes(); q.Failed {
			return command.ErrorReply(errNoFetch)
		}
		// The first byte of a page is 1 if the page holds its whole range.
		page, cost := []byte{1}, 0
		if r.Budget = min(r.Budget, left); f.record.MayHaveSubkeys() {
			page, cost = t.read.fetchSubkeys(of, &r)
		}
		replies, left = append(replies, command.BulkReply(page)), left-cost
		// A complete page of an unbounded range holds all subkeys, so further ranges would add nothing.
		if page[0] == 1 && len(r.From)+len(r.To) == 0 {
			break
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: replies}
}

// fetchSubkeys encodes the subkeys of one range of a value for a cross-shard executor, up to the range's budget, and
// returns how much of the budget they take. The first byte of the page is 1 if the page holds the whole range, and 0 if
// it was cut off.
func (kr *keyReader) fetchSubkeys(of layout.ValueID, r *FetchRange) (page []byte, cost int) {
	all := of.Span()
	page, span := []byte{1}, r.Span(all)
	if string(span.Start) >= string(span.End) || !kr.meter.mayReadMore(0) {
		return page, 0
	}
	kr.fail(kr.view.merge(span, r.Flags&FetchDown != 0, of.Creation.Index(), func(key, value []byte) bool {
		name := key[len(all.Start):]
		size := len(name) + len(value) + FetchSubkeyCost
		if r.Flags&FetchFew != 0 {
			// This minimum cost makes the budget run out after fewSubkeys subkeys.
			size = max(size, r.Budget/fewSubkeys)
		}
		if cost+size > r.Budget && (cost > 0 || r.Flags&FetchNeeded == 0) {
			page[0] = 0
			return false
		}
		page, cost = command.AppendBytes(command.AppendBytes(page, name), value), cost+size
		return kr.meter.mayReadMore(len(name) + len(value))
	}), "fetch subkeys")
	return page, cost
}

// DecodeFetched decodes one page of the reply to a fetch, and visits its subkeys. complete reports whether the page
// holds all subkeys of the requested range. ok is false if the page is malformed.
func DecodeFetched(page []byte, visit func(name, value []byte)) (complete, ok bool) {
	d := codec.Decoder{Data: page}
	complete = d.Uvarint(1) == 1
	for len(d.Data) > 0 {
		if name, value := d.Bytes(), d.Bytes(); !d.Failed {
			visit(name, value)
		}
	}
	return complete, !d.Failed
}
