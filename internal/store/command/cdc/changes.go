package cdc

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/syntax"
)

// CrossShard identifies a transaction that has write commands for several shards. The zero value means none.
type CrossShard struct {
	ID     txn.ID
	Shards int
}

// KeyEffect says what a [KeyChange] did.
type KeyEffect uint8

// The effects. Nodes send these numbers to each other.
const (
	// KeySet means that the key has a new value, or another expiry.
	KeySet KeyEffect = iota + 1
	KeyDeleted
	KeyExpired
	// KeysFlushed means that all keys of a database are deleted, or those in Slots.
	KeysFlushed
	// ShardSplit means that the shard has moved some of its slots to Child. Their further changes are in that shard's
	// change log, starting at the next index.
	ShardSplit
	// ParticipantApplied follows a shard's changes of a cross-shard transaction, also if there are none.
	ParticipantApplied
	keyEffectCount
)

// Event returns the name of the effect in change feeds, which leave out splits.
func (e KeyEffect) Event() string {
	return [...]string{
		KeySet: "set", KeyDeleted: "deleted", KeyExpired: "expired", KeysFlushed: "flushed",
		ParticipantApplied: "applied",
	}[e]
}

// KeyChange is what a log entry did to one key, or to all keys of a database.
type KeyChange struct {
	Effect KeyEffect
	// Index is that of the log entry. Changes of one entry took effect together.
	Index      katakv.Index
	Database   uint8 // an internal number: see package slot
	Key        []byte
	CrossShard CrossShard

	// Revision, Type, Size and ExpireAt are those of a key that was set, as in [command.KeyInfo].
	Revision katakv.Revision
	Type     command.Type
	Size     int
	ExpireAt int64
	// Value is that of a short string if HasValue is set. Others must be read.
	Value    []byte
	HasValue bool

	// Dump is the key's DUMP payload after the change, if the query asks for it and the log entry has the whole value.
	Dump []byte
	// HasElements says that Elements are all that has changed of a large hash, set or sorted set, besides its expiry.
	HasElements bool
	Elements    []ElementChange
	// HasEdits says that Edits are all that has changed of a list or stream, besides its expiry. The query must ask for
	// Elements and Dumps.
	HasEdits bool
	Edits    collection.Edits

	Slots slot.Range // with KeysFlushed
	Child katakv.ShardID
}

// ElementChange is an element of a collection that was written or deleted.
type ElementChange struct {
	Name     []byte
	Value    []byte // of a field, or the score of a member
	ExpireAt int64  // of a field; 0: never
	Deleted  bool
}

// Query asks a shard for changes of keys from its history. Any replica can answer.
type Query struct {
	Shard katakv.ShardID
	// From is the first log index that is wanted. Zero returns no changes, only the index that the next one will have.
	From katakv.Index
	// Timelines makes the shard check Timeline, and end the page with the timeline of From.
	Timelines bool
	// Timeline is the one on which the reader has come to From; zero: not known.
	Timeline katakv.TimelineID
	// Locate, with Timelines, returns no changes, only the timeline of the entry at From.
	Locate bool
	// MaxBytes is the size from which a page is full. A page never divides the changes of a log entry.
	MaxBytes int
	// Prefix selects the keys that begin with it.
	Prefix []byte
	// Database selects one database, as clients number them, or AllDatabases.
	Database uint8
	// Type selects the values of one type; TypeNone selects all. Deletions do not record a type, so they always match.
	Type command.Type
	// Values asks for the values of short strings.
	Values bool
	// Elements asks which elements of large collections have changed.
	Elements bool
	// Dumps asks for the values of short strings and small collections as DUMP returns them.
	Dumps bool
	// Applied asks for the changes with the effect ParticipantApplied, whatever keys are wanted.
	Applied bool
	// Entries asks for the log entries themselves instead of changes of keys, for a standby cluster.
	// The page's Changes then hold what history.EachEntry reads.
	Entries bool
}

// AllDatabases is the Database of a query for the changes of all databases.
const AllDatabases = 0xff

// Wants reports whether a change passes the CDC query's filters by type, database and key prefix. A shard split always
// passes, because the reader must follow the new shard. A flush has no key, so the prefix does not apply to it.
// ParticipantApplied, which marks the end of a shard's changes in a cross-shard transaction, passes only if the query
// asks for such marks.
func (q *Query) Wants(c *KeyChange) bool {
	if c.Effect == ShardSplit || c.Effect == ParticipantApplied {
		return c.Effect == ShardSplit || q.Applied
	}
	ofType := c.Effect != KeySet || q.Type == command.TypeNone || q.Type == c.Type
	// The modulo maps the internal database slot.Single to 0, as clients number it.
	return ofType && (q.Database == AllDatabases || q.Database == c.Database%slot.Single) &&
		(c.Effect == KeysFlushed || string(c.Key[:min(len(c.Key), len(q.Prefix))]) == string(q.Prefix))
}

// The bits of a query's options.
const (
	queryValues = 1 << iota
	queryElements
	queryDumps
	queryLocate
	queryEntries
	queryApplied
)

// Operation encodes the CDC query as an internal command for the shard, with the boolean options in one bit mask. A
// query with Timelines uses a command of its own.
func (q *Query) Operation() command.Operation {
	values := uint64(0)
	for flag, wanted := range map[uint64]bool{
		queryValues: q.Values, queryElements: q.Elements, queryDumps: q.Dumps, queryLocate: q.Locate,
		queryEntries: q.Entries, queryApplied: q.Applied,
	} {
		if wanted {
			values |= flag
		}
	}
	args := [][]byte{
		syntax.Number(q.Shard), syntax.Number(q.From), syntax.Number(uint64(q.MaxBytes)),
		syntax.Number(uint64(q.Database)),
		syntax.Number(uint64(q.Type)), syntax.Number(values), q.Prefix,
	}
	if q.Timelines {
		return command.New("readtimeline", append(args, strconv.AppendInt(nil, int64(q.Timeline), 10))...)
	}
	return command.New("readchanges", args...)
}

// argTimeline is the place of the argument that only readtimeline has: the id of a timeline, as a signed number.
const argTimeline = 8

var _ = Commands.AddInternal(&command.Spec{
	Name: "readchanges", Arity: 8, Flags: command.SpecReadOnly | command.SpecFast, Target: command.TargetShard,
	Options: checkChangesQuery, Exec: readChanges,
}, &command.Spec{
	Name: "readtimeline", Arity: 9, Flags: command.SpecReadOnly | command.SpecFast, Target: command.TargetShard,
	Options: checkChangesQuery, Exec: readChanges,
})

// checkChangesQuery validates the arguments of a [Query.Operation]. The first six are numbers of at least zero, and the
// seventh is the key prefix. The optional timeline id is encoded as a signed number, and may be negative.
func checkChangesQuery(args [][]byte) *katakv.Error {
	for _, arg := range args[1:7] {
		if n, ok := syntax.ParseInt(arg); !ok || n < 0 {
			return syntax.ErrNotInteger
		}
	}
	for _, arg := range args[argTimeline:] {
		if _, ok := syntax.ParseInt(arg); !ok {
			return syntax.ErrNotInteger
		}
	}
	return nil
}

// readChanges decodes the arguments of a [Query.Operation], and returns a page of the shard's change log. The key
// prefix is the only argument that is not a number; its place in n is unused.
func readChanges(tx command.Tx, args [][]byte) command.Reply {
	var n [argTimeline + 1]int64
	for i := 1; i < len(args); i++ {
		n[i], _ = syntax.ParseInt(args[i])
	}
	return tx.Internode().(Shard).Changes(Query{
		Shard: katakv.ShardID(n[1]), From: katakv.Index(n[2]), MaxBytes: int(n[3]), Database: uint8(n[4]),
		Type: command.Type(n[5]), Values: n[6]&queryValues != 0, Elements: n[6]&queryElements != 0,
		Dumps: n[6]&queryDumps != 0, Locate: n[6]&queryLocate != 0, Prefix: args[7],
		Entries: n[6]&queryEntries != 0, Applied: n[6]&queryApplied != 0,
		Timelines: len(args) > argTimeline, Timeline: katakv.TimelineID(n[argTimeline]),
	})
}

// Page is the answer to a [Query].
type Page struct {
	// Kept is false if the shard no longer has all changes from the wanted index onward. For a query that asks for no
	// changes, it is false if the shard cannot answer yet.
	Kept bool
	// Foreign is set if the replica's log does not lead to the query's index and timeline. Either the replica lags, or
	// the timeline was abandoned: a strong read decides.
	Foreign bool
	// Next is the index from which the next page is to be read.
	Next katakv.Index
	// Timeline is that of all entries of the page. Without any, it is that of the entry before Next.
	Timeline katakv.TimelineID
	// Slots are the shard's slots after its last change.
	Slots   slot.Range
	Changes KeyChanges
}

// Reply encodes a page of the change log as a shard's reply to a CDC query. It is an array of Kept (whether the shard
// still has all wanted changes), the index of the next page, the shard's first and last slot, and the changes. If the
// query has Timelines, the page's timeline follows, and Foreign, which says that the replica's log does not lead to the
// reader's position.
func (p *Page) Reply(q *Query) command.Reply {
	r := command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.FlagReply(p.Kept), command.IntReply(int64(p.Next)), command.IntReply(int64(p.Slots.First)),
		command.IntReply(int64(p.Slots.Last)),
		command.BulkReply(p.Changes),
	}}
	if q.Timelines {
		r.Array = append(r.Array, command.IntReply(int64(p.Timeline)), command.FlagReply(p.Foreign))
	}
	return r
}

// DecodePage decodes a shard's reply to a CDC [Query]: five elements, or seven if the query has Timelines; see
// [Page.Reply]. Any other reply is an error that wraps [command.ErrMalformed].
func DecodePage(r *command.Reply) (Page, error) {
	a := r.Array
	timelines := len(a) == 7 && a[5].Kind == command.ReplyInt && a[6].Kind == command.ReplyInt
	if r.Kind != command.ReplyArray || len(a) != 5 && !timelines || a[0].Kind != command.ReplyInt ||
		a[1].Kind != command.ReplyInt ||
		a[1].Int < 0 || a[4].Kind != command.ReplyBulk {
		return Page{}, command.Malformed("reply of kind %d has no changes", r.Kind)
	}
	slots := command.Reply{Kind: command.ReplyArray, Array: a[2:4]}
	held, err := slots.SlotRange()
	page := Page{Kept: a[0].Int == 1, Next: katakv.Index(a[1].Int), Slots: held, Changes: a[4].Bulk}
	if timelines {
		page.Timeline, page.Foreign = katakv.TimelineID(a[5].Int), a[6].Int == 1
	}
	return page, err
}

// KeyChanges holds encoded changes, in order:
//
//	effect, database, index; with 0x80 added to the effect, then the transaction's node, number and shards
//	KeySet:      key, revision, type, size, expiry, and then 0, or
//	             1: value
//	             2: number of elements that changed, and for each: name, 1 if it was deleted, else 0, value, expiry
//	             3: value as by DUMP
//	             4: edits
//	KeysFlushed: first and last slot
//	ShardSplit:  child
//	others:      key
//
// Keys and values follow their length. All numbers are uvarints.
type KeyChanges []byte

// Append encodes a CDC change at the end of the list, and returns the extended list. A key that was set carries at most
// one description of its value: the first that c has of dump, string value, edits and changed elements.
func (l KeyChanges) Append(c *KeyChange) KeyChanges {
	start := len(l)
	l = binary.AppendUvarint(append(l, byte(c.Effect), c.Database), uint64(c.Index))
	if x := c.CrossShard; x.Shards > 0 {
		l[start] |= hasCrossShard
		for _, n := range [...]uint64{uint64(x.ID.Node), x.ID.Number, uint64(x.Shards)} {
			l = binary.AppendUvarint(l, n)
		}
	}
	switch c.Effect {
	case KeySet:
		l = binary.AppendUvarint(command.AppendBytes(l, c.Key), uint64(c.Revision))
		l = binary.AppendUvarint(append(l, byte(c.Type)), uint64(c.Size))
		l = binary.AppendUvarint(l, uint64(c.ExpireAt))
		switch {
		case c.Dump != nil:
			return command.AppendBytes(append(l, hasDump), c.Dump)
		case c.HasValue:
			return command.AppendBytes(append(l, hasValue), c.Value)
		case c.HasEdits:
			return command.AppendBytes(append(l, hasEdits), c.Edits)
		case c.HasElements:
			return l.appendElements(c.Elements)
		}
		return append(l, 0)
	case KeysFlushed:
		return binary.AppendUvarint(binary.AppendUvarint(l, uint64(c.Slots.First)), uint64(c.Slots.Last))
	case ShardSplit:
		return binary.AppendUvarint(l, uint64(c.Child))
	default:
		return command.AppendBytes(l, c.Key)
	}
}

// What follows the attributes of a key that was set.
const (
	hasValue = iota + 1
	hasElements
	hasDump
	hasEdits
)

const hasCrossShard = 0x80

// appendElements encodes the changed elements of a large collection. A byte after each name is 1 for a deletion, or 0
// if the value and the expiry time follow.
func (l KeyChanges) appendElements(elements []ElementChange) KeyChanges {
	l = binary.AppendUvarint(append(l, hasElements), uint64(len(elements)))
	for i := range elements {
		e := &elements[i]
		l = command.AppendBytes(l, e.Name)
		if e.Deleted {
			l = append(l, 1)
			continue
		}
		l = binary.AppendUvarint(command.AppendBytes(append(l, 0), e.Value), uint64(e.ExpireAt))
	}
	return l
}

// Each calls visit for each change until it returns false. The changes alias the list. Errors are as those of
// [KeyChanges.Next], but a *katakv.Error.
func (l KeyChanges) Each(visit func(*KeyChange) bool) error {
	for len(l) > 0 {
		c, rest, err := l.Next()
		if err != nil {
			return katakv.Errorf(katakv.CodeInternal, "%v", err)
		}
		if !visit(&c) {
			return nil
		}
		l = rest
	}
	return nil
}

// Next decodes the first CDC change, which aliases the list, and returns the rest of the list. The high bit of the
// first byte says that the change belongs to a cross-shard transaction. Errors wrap [command.ErrMalformed].
func (l KeyChanges) Next() (c KeyChange, rest KeyChanges, err error) {
	if len(l) < 2 || l[0]&^hasCrossShard == 0 || l[0]&^hasCrossShard >= byte(keyEffectCount) {
		return c, nil, command.Malformed("change in %d bytes", len(l))
	}
	c.Effect, c.Database = KeyEffect(l[0]&^hasCrossShard), l[1]
	d := codec.Decoder{Data: l[2:]}
	c.Index = katakv.Index(d.Uvarint(math.MaxInt64))
	if l[0]&hasCrossShard != 0 {
		c.CrossShard.ID = txn.ID{Node: katakv.NodeID(d.Uint64()), Number: d.Uint64()}
		if c.CrossShard.Shards = int(d.Uvarint(katakv.SlotCount)); c.CrossShard.Shards == 0 {
			return c, nil, command.Malformed("change of a transaction without shards")
		}
	}
	switch c.Effect {
	case KeySet:
		c.takeSet(&d)
	case KeysFlushed:
		c.Slots.First = katakv.Slot(d.Uvarint(katakv.SlotCount - 1))
		c.Slots.Last = katakv.Slot(d.Uvarint(katakv.SlotCount - 1))
	case ShardSplit:
		c.Child = katakv.ShardID(d.Uint64())
	default:
		c.Key = d.BytesUpTo(katakv.MaxValueBytes)
	}
	if d.Failed {
		return c, nil, command.Malformed("truncated change")
	}
	return c, d.Data, nil
}

// takeSet decodes the rest of a CDC change with the effect KeySet: the key's attributes, then a tag that says which
// description of the value follows, if any. Errors are left in d.Failed.
func (c *KeyChange) takeSet(d *codec.Decoder) {
	text := func() []byte { return d.BytesUpTo(katakv.MaxValueBytes) }
	c.Key, c.Revision, c.Type = text(), katakv.Revision(d.Uint64()), command.DecodeType(d)
	c.Size, c.ExpireAt = int(d.Uvarint(math.MaxInt64)), int64(d.Uvarint(math.MaxInt64))
	switch d.Uvarint(hasEdits) {
	case hasDump:
		c.Dump = text()
	case hasValue:
		c.Value, c.HasValue = text(), true
	case hasEdits:
		c.Edits, c.HasEdits = text(), true
	case hasElements:
		c.HasElements = true
		for n := d.Uvarint(uint64(len(d.Data))); n > 0 && !d.Failed; n-- {
			e := ElementChange{Name: text(), Deleted: d.Uvarint(1) == 1}
			if !e.Deleted {
				e.Value, e.ExpireAt = text(), int64(d.Uvarint(math.MaxInt64))
			}
			c.Elements = append(c.Elements, e)
		}
	}
}

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of [command.Tx.Internode].
type Shard interface {
	// Changes returns a page of the shard's history of changes.
	Changes(q Query) command.Reply
}
