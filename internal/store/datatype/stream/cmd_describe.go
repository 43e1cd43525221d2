package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// entriesInFull is how many entries XINFO STREAM FULL returns if there is no COUNT.
	entriesInFull = 10
	// entriesPerNode is how many small entries a node of a stream has in Redis.
	entriesPerNode = 100
)

// parseFull parses the option FULL [COUNT count] of XINFO STREAM. count limits the entries in the reply, and 0 means
// all. As in Redis, a negative count means the default.
func parseFull(args [][]byte) (full bool, count int64, err *katakv.Error) {
	options := args[3:]
	switch {
	case len(options) == 0:
		return false, 0, nil
	case len(options) != 1 && len(options) != 3, !syntax.EqualFold(options[0], "full"),
		len(options) == 3 && !syntax.EqualFold(options[1], "count"):
		return false, 0, syntax.ErrSubcommandArguments(args)
	case len(options) == 1:
		return true, entriesInFull, nil
	}
	count, ok := syntax.ParseInt(options[2])
	if !ok {
		return true, 0, syntax.ErrNotInteger
	}
	if count < 0 {
		count = entriesInFull
	}
	return true, count, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xinfo|stream", Syntax: "key [FULL [COUNT count]]", Arity: -3, Flags: command.SpecReadOnly, Since: "5.0.0",
	Complexity: "O(1), with FULL O(N) for N entries returned", Exec: openExistingStream.At(2, describeStream),
	Summary: "Describes a stream, with FULL also its groups and their consumers, with the first entries of each",
})

// describeStream executes XINFO STREAM. It replies with the stream's counters and its first and last entry, or with
// FULL, with its entries and the details of its groups.
func describeStream(_ command.Tx, args [][]byte, s *Stream) command.Reply {
	full, count, err := parseFull(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	nodes := int64(s.Len()+entriesPerNode-1) / entriesPerNode
	fields := [][]command.Reply{
		named("length", command.IntReply(int64(s.Len()))),
		// Redis keeps entries in a radix tree. These are about the numbers that it would have.
		named("radix-tree-keys", command.IntReply(nodes)),
		named("radix-tree-nodes", command.IntReply(nodes+1)),
		named("last-generated-id", idReply(s.LastID())),
		named("max-deleted-entry-id", idReply(s.MaxDeletedID())),
		named("entries-added", command.IntReply(int64(s.EntriesAdded()))),
		named("recorded-first-entry-id", idReply(s.FirstID())),
	}
	if s.Extended() { // older versions of go-redis fail on a field that they do not know
		fields = append(fields, idempotencyFields(s.Idempotency())...)
	}
	if full {
		return mapReply(append(fields,
			named("entries", entriesReply(s, s.Ascend, ID{}, MaxID, count)),
			named("groups", groupsInFull(s, count)))...)
	}
	return mapReply(append(fields,
		named("groups", command.IntReply(int64(len(s.Groups())))),
		named("first-entry", edgeReply(s.Ascend)),
		named("last-entry", edgeReply(s.Descend)))...)
}

// edgeReply returns the first entry that visit visits, or nil.
func edgeReply(visit func(from, to ID, visit func(Entry) bool)) (reply command.Reply) {
	visit(ID{}, MaxID, func(e Entry) bool {
		reply = entryReply(e)
		return false
	})
	return reply
}
