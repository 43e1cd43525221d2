package cdc

import (
	"bytes"
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/syntax"
)

// FeedAppend adds entries to a CDC stream: a Redis stream that the cluster fills with changes. The stream also stores
// its position in the change log, and the append is a compare-and-swap on that position. So each change is added once,
// even if several nodes write the stream or an append is retried.
type FeedAppend struct {
	Database uint8 // an internal number: see package slot
	Key      []byte
	// After is the position that the stream must have for the append to take effect; empty for a new stream.
	After []byte
	// Position is the stream's position after the append. If it is empty, nothing is written, and the reply only
	// reports the current position.
	Position  []byte
	KeepBytes int64
	Entries   FeedEntries
}

// FeedEntries holds encoded stream entries. Each is the number of its strings, then those strings: alternating field
// names and values, each after its length. Numbers are uvarints.
type FeedEntries []byte

// Append returns the entries with another one.
func (l FeedEntries) Append(fields ...[]byte) FeedEntries {
	l = binary.AppendUvarint(l, uint64(len(fields)))
	for _, text := range fields {
		l = command.AppendBytes(l, text)
	}
	return l
}

// Each decodes the stream entries and calls visit with the alternating field names and values of each, which alias the
// list. It returns false if the list is malformed.
func (l FeedEntries) Each(visit func(fields [][]byte)) bool {
	for rest := []byte(l); len(rest) > 0; {
		n, after, ok := command.TakeUvarint(rest)
		if !ok || n == 0 || n%2 != 0 || n > uint64(len(after)) {
			return false
		}
		fields := make([][]byte, n)
		for i := range fields {
			if fields[i], after, ok = command.TakeBytes(after, katakv.MaxValueBytes); !ok {
				return false
			}
		}
		rest = after
		visit(fields)
	}
	return true
}

// Operation returns the append as an operation. Its reply is that of [DecodeFeedPosition].
func (a *FeedAppend) Operation() command.Operation {
	op := command.New("appendfeed", a.Key, a.After, a.Position, syntax.Number(uint64(a.KeepBytes)), a.Entries)
	op.DB, op.Internal = a.Database, true
	return op
}

var errFeedKeyTaken = katakv.Errorf(katakv.CodeKeyExists,
	"the key of a CDC stream is already in use: rename or delete it, or choose another name")

var _ = Commands.AddInternal(&command.Spec{
	Name: "appendfeed", Arity: 6, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
	ValueOverhead: katakv.MaxValueBytes,
	Options: func(args [][]byte) *katakv.Error {
		if n, ok := syntax.ParseInt(args[4]); !ok || n < 0 || !FeedEntries(args[5]).Each(func([][]byte) {}) {
			return syntax.Invalidf("malformed CDC stream entries")
		}
		return nil
	},
	Exec: appendFeed,
})

// appendFeed executes a [FeedAppend]: it adds change events to a CDC stream, trims the stream to its size limit, and
// stores the new position in the change log with it. It writes nothing unless the stored position equals the expected
// one, so retries and competing nodes cannot add a change twice. The reply has the stream's position in either case.
// The position is kept in the stream's source, together with the sizes of its sections (runs of entries), by which it
// is trimmed.
func appendFeed(tx command.Tx, args [][]byte) command.Reply {
	key, after, position, entries := args[1], args[2], args[3], FeedEntries(args[5])
	keep, _ := syntax.ParseInt(args[4])
	if found := tx.Find(key); found.Found() && found.Type != command.TypeStream {
		return command.ErrorReply(errFeedKeyTaken)
	}
	s, err := stream.OpenKey(tx, key)
	if err != nil {
		return command.ErrorReply(err)
	}
	f := readFeedState(s.Source())
	// A stream without a position that has had entries belongs to a client. One that has had none is adopted: a reader
	// has created its consumer group in advance.
	if len(f.position) == 0 && s.LastID() != (stream.ID{}) {
		return command.ErrorReply(errFeedKeyTaken)
	}
	if len(position) == 0 || !bytes.Equal(f.position, after) {
		return feedPositionReply(f.position, false)
	}
	// Ids must ascend, even if the shard's clock is behind the last id.
	id := stream.ID{Ms: max(s.LastID().Ms, uint64(tx.Now())), Seq: s.LastID().Seq}
	entries.Each(func(fields [][]byte) {
		id.Seq++
		s.Add(id, fields)
		size := 0
		for _, text := range fields {
			size += 1 + len(text)
		}
		f.add(id, int64(size), keep)
	})
	if first := f.trim(keep); first != (stream.ID{}) {
		s.Trim(stream.Trimming{ByID: true, MinID: first})
	}
	f.position = position
	s.SetSource(f.append(nil))
	s.Save()
	if len(entries) > 0 {
		tx.Event(keyevent.Stream, "xadd", key)
	}
	return feedPositionReply(position, true)
}

func feedPositionReply(position []byte, appended bool) command.Reply {
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.BulkReply(bytes.Clone(position)), command.FlagReply(appended)},
	}
}

// DecodeFeedPosition decodes the reply to a [FeedAppend]: the position that the stream now has, empty if it has none,
// and whether the entries were added. Any other reply is an error that wraps [command.ErrMalformed].
func DecodeFeedPosition(r *command.Reply) (position []byte, appended bool, err error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) != 2 || a[1].Kind != command.ReplyInt {
		return nil, false, command.Malformed("reply of kind %d has no position of a stream", r.Kind)
	}
	return a[0].Bulk, a[1].Int == 1, nil
}

// feedSections is the number of sections into which a full CDC stream is divided. Trimming removes whole sections.
const feedSections = 32

// feedState is what a stream that the cluster fills holds besides its entries:
//
//	length and position; for each section: last id (ms, seq), bytes
//
// All numbers are uvarints. Sections say how large the stream is, and where its oldest entries end.
type feedState struct {
	position []byte
	sections []feedSection
}

type feedSection struct {
	last  stream.ID
	bytes int64
}

// readFeedState decodes the bookkeeping that is stored with a CDC stream: its position in the change log, and the last
// id and size of each section of entries, by which it is trimmed. Empty data, as in a new stream, gives the zero state.
func readFeedState(data []byte) (f feedState) {
	position, rest, ok := command.TakeBytes(data, len(data))
	f.position = position
	for ok && len(rest) > 0 {
		var n [3]uint64
		for i := range n {
			if ok {
				n[i], rest, ok = command.TakeUvarint(rest)
			}
		}
		f.sections = append(f.sections, feedSection{stream.ID{Ms: n[0], Seq: n[1]}, int64(n[2])})
	}
	return f
}

// append encodes the bookkeeping that is stored with a CDC stream: its position in the change log, and the last id and
// size of each section of entries, by which it is trimmed. readFeedState is the inverse.
func (f *feedState) append(dst []byte) []byte {
	dst = command.AppendBytes(dst, f.position)
	for _, s := range f.sections {
		for _, n := range [...]uint64{s.last.Ms, s.last.Seq, uint64(s.bytes)} {
			dst = binary.AppendUvarint(dst, n)
		}
	}
	return dst
}

// add counts an entry of size bytes toward the newest section, or starts a new section if that one is full. keep is the
// stream's size limit in bytes.
func (f *feedState) add(id stream.ID, size, keep int64) {
	if n := len(f.sections); n == 0 || f.sections[n-1].bytes+size > keep/feedSections {
		f.sections = append(f.sections, feedSection{})
	}
	last := &f.sections[len(f.sections)-1]
	last.last, last.bytes = id, last.bytes+size
}

// trim drops the oldest sections (runs of entries) of a CDC stream from the bookkeeping, until the others have at most
// keep bytes or only one is left. It returns the id just after the last dropped entry, to which the caller trims the
// stream as with XTRIM MINID; 0-0 if nothing was dropped.
func (f *feedState) trim(keep int64) (first stream.ID) {
	size := int64(0)
	for _, s := range f.sections {
		size += s.bytes
	}
	for len(f.sections) > 1 && size > keep {
		size -= f.sections[0].bytes
		first, _ = f.sections[0].last.Next()
		f.sections = f.sections[1:]
	}
	return first
}
