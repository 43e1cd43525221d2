package cdc

import (
	"bytes"
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/syntax"
)

// FeedAppend adds entries to a stream that the cluster fills with changes. The stream itself holds the position up to
// which it has them. So however many nodes write it at a time, and however often an append is sent, each change is
// added once.
type FeedAppend struct {
	Database uint8 // an internal number: see package slot
	Key      []byte
	// After is the position that the stream must have for the append to take effect; empty: the key is free.
	After []byte
	// Position is the one that the stream has afterwards. If it is empty, nothing is written: the reply says where the
	// stream is.
	Position  []byte
	KeepBytes int64
	Entries   FeedEntries
}

// FeedEntries holds entries of a stream: for each the number of its texts, then these, names and values in turn, each
// after its length. Numbers are uvarints.
type FeedEntries []byte

// Append returns the entries with another one.
func (l FeedEntries) Append(fields ...[]byte) FeedEntries {
	l = binary.AppendUvarint(l, uint64(len(fields)))
	for _, text := range fields {
		l = command.AppendBytes(l, text)
	}
	return l
}

// Each calls visit for each entry, whose fields alias the list. It returns false if the list is malformed.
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
	FeatureLevel: feature.ChangeLog, ValueOverhead: katakv.MaxValueBytes,
	Options: func(args [][]byte) *katakv.Error {
		if n, ok := syntax.ParseInt(args[4]); !ok || n < 0 || !FeedEntries(args[5]).Each(func([][]byte) {}) {
			return syntax.Invalidf("malformed CDC stream entries")
		}
		return nil
	},
	Exec: appendFeed,
})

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
	if len(f.position) == 0 && s.LastID() != (stream.ID{}) { // else a reader has created its group in advance
		return command.ErrorReply(errFeedKeyTaken)
	}
	if len(position) == 0 || !bytes.Equal(f.position, after) {
		return feedPositionReply(f.position, false)
	}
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

// feedSections is into how many sections a stream is divided, to remove the oldest of them at a time.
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

func (f *feedState) append(dst []byte) []byte {
	dst = command.AppendBytes(dst, f.position)
	for _, s := range f.sections {
		for _, n := range [...]uint64{s.last.Ms, s.last.Seq, uint64(s.bytes)} {
			dst = binary.AppendUvarint(dst, n)
		}
	}
	return dst
}

// add records an entry of a size, in a stream that may have keep bytes.
func (f *feedState) add(id stream.ID, size, keep int64) {
	if n := len(f.sections); n == 0 || f.sections[n-1].bytes+size > keep/feedSections {
		f.sections = append(f.sections, feedSection{})
	}
	last := &f.sections[len(f.sections)-1]
	last.last, last.bytes = id, last.bytes+size
}

// trim forgets the oldest sections, until the others have keep bytes at most. It returns an id below the first entry
// that stays, and above all others; 0-0 if all stay.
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
