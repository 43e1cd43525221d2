package keyspace

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

// Query asks for keys of a database, or for their number. It is comparable, so that a script that runs again finds the
// answers to its earlier queries.
type Query struct {
	Database uint8
	Slots    slot.Range

	kind              queryKind
	pattern, typeName string
	// A scan begins at cursor, and ends once it has count keys or has read maxPages pages.
	cursor          uint64
	count, maxPages int
	// A list fails if its keys take more than maxBytes.
	maxBytes int
}

type queryKind uint8

const (
	countQuery queryKind = iota
	listQuery
	scanQuery
)

// CountQuery returns the query for the number of keys in some slots.
func CountQuery(database uint8, slots slot.Range) Query {
	return Query{Database: database, Slots: slots, kind: countQuery}
}

// readAheadShare is the part of a command's memory, as a divisor, that the keys of a scan may take. Sorting and
// buffering them takes several times as much.
const readAheadShare = 16

// Within limits a query to the memory that a command may hold.
func (q Query) Within(bytes int) Query {
	q.maxBytes, q.count = min(q.maxBytes, bytes), min(q.count, max(bytes/readAheadShare, maxScanBytes))
	return q
}

// Answer collects the result of a query from the shards, in slot order. Each reply says where the next request begins.
type Answer struct {
	Query Query
	Page  KeyPage
	Err   *katakv.Error

	pages int
	// stuck is set if the last request was a scan that has reached its read limit without advancing the cursor.
	stuck bool
}

// NewAnswer returns an answer without replies.
func NewAnswer(q Query) *Answer {
	if q.kind == scanQuery {
		return &Answer{Query: q, Page: KeyPage{Next: q.cursor}}
	}
	return &Answer{Query: q, Page: KeyPage{Next: uint64(q.Slots.First)}}
}

// Complete reports whether the answer needs no further request.
func (a *Answer) Complete() bool {
	switch q, p := &a.Query, &a.Page; {
	case a.Err != nil:
		return true
	case q.kind == scanQuery:
		return p.Next >= endOf(q.Slots) || a.pages == q.maxPages || int(p.Count) >= q.count ||
			len(p.Keys) >= pageBytes(q.count)
	default:
		return p.Next > uint64(q.Slots.Last)
	}
}

// endOf returns the first cursor after some slots.
func endOf(slots slot.Range) uint64 { return ScanCursor(int(slots.Last)+1, 0) }

// Request returns the next read of an incomplete answer.
func (a *Answer) Request() (op command.Operation) {
	switch q, p := &a.Query, &a.Page; q.kind {
	case countQuery:
		op = CountRange(a.rest())
	case listQuery:
		op = ListRange(a.rest(), []byte(q.pattern), q.maxBytes-len(p.Keys), math.MaxInt)
	case scanQuery:
		o := ScanOptions{
			Cursor: p.Next, Count: q.count - int(p.Count), Pattern: []byte(q.pattern), Type: []byte(q.typeName),
		}
		op = o.ScanRange(q.Slots.Last, !a.stuck)
	}
	op.DB = a.Query.Database
	return op
}

func (a *Answer) rest() slot.Range {
	return slot.Range{First: katakv.Slot(a.Page.Next), Last: a.Query.Slots.Last}
}

// Add adds the reply to the last request.
func (a *Answer) Add(reply *command.Reply) {
	switch page, err := DecodeKeyPage(reply); {
	case reply.Kind == command.ReplyError:
		a.Err = reply.Err
	case err != nil:
		a.Err = katakv.Errorf(katakv.CodeInternal, "%v", err)
	case page.Next > a.Page.Next:
		if keys := a.Page.Keys; cap(keys)-len(keys) < len(page.Keys) {
			a.Page.Keys = slices.Grow(keys, len(keys)+len(page.Keys)) // append would copy a long list five times
		}
		a.Page = KeyPage{Next: page.Next, Count: a.Page.Count + page.Count, Keys: append(a.Page.Keys, page.Keys...)}
		a.pages, a.stuck = a.pages+1, false
	case a.Query.kind == scanQuery && !a.stuck:
		a.stuck = true
	default:
		a.Err = katakv.Errorf(katakv.CodeInternal, "the listing of slots %v makes no progress", a.Query.Slots)
	}
}

// Collect completes the answer from a shard that has all slots of the query.
func (a *Answer) Collect(tx command.Tx) {
	for !a.Complete() {
		op := a.Request()
		a.Add(new(op.Spec.Exec(tx, op.Args)))
	}
}

// ReplyBytes returns about how much memory the answer takes once KEYS has made a reply of it.
func (a *Answer) ReplyBytes() int {
	const bytesPerKey = 96 // a slice and a [command.Reply]
	if a.Query.kind != listQuery {
		return 0
	}
	return len(a.Page.Keys) + int(a.Page.Count)*bytesPerKey
}
