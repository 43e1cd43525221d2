package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "xdel", Syntax: "key id [id ...]", Arity: -3, Flags: command.SpecWrite | command.SpecFast, Since: "5.0.0",
	Complexity: "O(1) for each id", Access: "RW delete", Evidence: command.EvidencePositive,
	Exec:    OpenKey.Then(streamDelete),
	Summary: "Deletes entries of a stream and returns how many there were; groups keep them as pending",
})

// streamDelete executes XDEL, and replies with the number of deleted entries. It parses all ids before it deletes
// any, so that an invalid id changes nothing. As in Redis, a missing key gives 0 even if the ids are invalid.
func streamDelete(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	if !s.Exists() {
		return command.IntReply(0)
	}
	ids, err := parseExactIDs(args[2:])
	if err != nil {
		return command.ErrorReply(err)
	}
	n := int64(0)
	for _, id := range ids {
		if s.Delete(id) {
			n++
		}
	}
	if n > 0 {
		s.Save()
		tx.Event(keyevent.Stream, "xdel", args[1])
	}
	return command.IntReply(n)
}

func parseStreamTrim(args [][]byte) (o streamAddOptions, err *katakv.Error) {
	_, err = o.parse(args, false)
	return o, err
}

var _ = commands.Add(&command.Spec{
	Name: "xtrim", Syntax: "key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]", Arity: -4,
	Flags: command.SpecWrite, Since: "5.0.0", Complexity: "O(N) for N entries that are removed", Access: "RW delete",
	Tips: "nondeterministic_output", Evidence: command.EvidencePositive, Exec: OpenKey.Then(streamTrim),
	Options: syntax.Check(parseStreamTrim),
	Summary: "Removes the oldest entries of a stream, down to a number of entries or up to an id, and returns how " +
		"many; with ~ it leaves up to a hundred more, and costs less",
})

// streamTrim executes XTRIM: it removes the oldest entries by MAXLEN or MINID, and replies with their number. The
// arguments were validated before, so parsing cannot fail.
func streamTrim(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	o, _ := parseStreamTrim(args)
	n := s.Trim(o.trimming)
	if n > 0 {
		s.Save()
		tx.Event(keyevent.Stream, "xtrim", args[1])
	}
	return command.IntReply(int64(n))
}

// streamIDOptions are the arguments of XSETID.
type streamIDOptions struct {
	last, maxDeleted ID
	added            int64 // -1 means that it stays
}

var (
	errEntriesAdded = syntax.Invalidf("entries_added must be positive")
	errMaxDeletedID = syntax.Invalidf(
		"The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
	errLastIDDeleted = syntax.Invalidf("The ID specified in XSETID is smaller than current max_deleted_entry_id")
	errLastIDTooLow  = syntax.Invalidf("The ID specified in XSETID is smaller than the target stream top item")
	errFewEverAdded  = syntax.Invalidf(
		"The entries_added specified in XSETID is smaller than the target stream length")
)

// parseStreamSetID parses the arguments of XSETID: the stream's new last id, and optionally its count of entries ever
// added (-1 if not given) and its highest deleted id, which must not exceed the last id.
func parseStreamSetID(args [][]byte) (o streamIDOptions, err *katakv.Error) {
	o.added = -1
	if o.last, err = parseExactID(args[2], 0); err != nil {
		return o, err
	}
	for rest := args[3:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) > 1 && syntax.EqualFold(rest[0], "entriesadded"):
			if o.added, err = syntax.ParseAtLeast(rest[1], 0, errEntriesAdded); err != nil {
				return o, err
			}
		case len(rest) > 1 && syntax.EqualFold(rest[0], "maxdeletedid"):
			if o.maxDeleted, err = parseExactID(rest[1], 0); err != nil {
				return o, err
			}
			if o.last.Less(o.maxDeleted) {
				return o, errMaxDeletedID
			}
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xsetid", Syntax: "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]", Arity: -3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "5.0.0", Complexity: "O(1)",
	Access: "RW update", Exec: openExistingStream.Then(streamSetID), Options: syntax.Check(parseStreamSetID),
	Summary: "Sets the id above which the next entry of a stream must be, for tools that copy streams",
})

// streamSetID executes XSETID, with which tools that copy a stream restore its last id and counters. It rejects
// values that contradict the stream: a last id below an existing or deleted entry would let XADD reuse ids, and there
// cannot be fewer entries ever added than there are now.
func streamSetID(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	o, _ := parseStreamSetID(args)
	switch {
	case o.last.Less(s.MaxDeletedID()):
		return command.ErrorReply(errLastIDDeleted)
	case s.Len() > 0 && o.last.Less(s.TopID()):
		return command.ErrorReply(errLastIDTooLow)
	case o.added >= 0 && int64(s.Len()) > o.added:
		return command.ErrorReply(errFewEverAdded)
	}
	s.SetLastID(o.last)
	if o.added >= 0 {
		s.SetEntriesAdded(uint64(o.added))
	}
	if o.maxDeleted != (ID{}) {
		s.SetMaxDeletedID(o.maxDeleted)
	}
	s.Save()
	tx.Event(keyevent.Stream, "xsetid", args[1])
	return command.OKReply()
}
