package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// streamReadKeys finds the keys of XREAD and XREADGROUP.
func streamReadKeys(args [][]byte) command.KeyPositions {
	o, err := syntax.ParseXRead(args)
	if err != nil {
		return command.KeyPositions{}
	}
	return command.KeyPositions{First: o.KeysAt, N: o.Keys, Step: 1}
}

var errNewForRead = syntax.Invalidf(
	"The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")

var _ = commands.Add(&command.Spec{
	Name: "xread", Syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]", Arity: -4,
	Flags: command.SpecReadOnly, Since: "5.0.0", StreamsAt: 1, FindKeys: streamReadKeys, Wait: streamWait,
	Complexity: "O(N) for N entries returned", Exec: streamRead, Options: syntax.Check(syntax.ParseXRead),
	Summary: "Returns the entries of streams after the given ids; $ stands for the last one so far, and + for the " +
		"one before the last entry",
})

// streamRead executes XREAD once, without blocking: for each stream, it replies with the entries after the given id.
// Streams without such entries are left out, and the reply is a nil array if all are. The first loop checks all keys
// and resolves all ids, so that an error is found before any entries are read.
func streamRead(tx command.Tx, args [][]byte) command.Reply {
	o, _ := syntax.ParseXRead(args)
	after := make([]ID, o.Keys)
	for i := range after {
		s, err := OpenKey(tx, args[o.KeysAt+i])
		if err == nil {
			after[i], err = readAfter(s, args[o.KeysAt+o.Keys+i])
		}
		if err != nil {
			return command.ErrorReply(err)
		}
	}
	reply := command.Reply{Kind: command.ReplyPairMap}
	for i, id := range after {
		from, ok := id.Next()
		if !ok {
			continue
		}
		key := args[o.KeysAt+i]
		s, _ := OpenKey(tx, key)
		if entries := entriesReply(s, s.Ascend, from, MaxID, o.Count); len(entries.Array) > 0 {
			reply.Array = append(reply.Array, command.BulkReply(key), entries)
		}
	}
	if len(reply.Array) == 0 {
		return command.Reply{Kind: command.ReplyNilArray}
	}
	return reply
}

// readAfter resolves an id argument of XREAD to the id after which entries are returned. $ is the stream's last id,
// so only new entries follow. + is the id just before the last entry, so that entry is returned. > is valid only for
// XREADGROUP.
func readAfter(s *Stream, arg []byte) (ID, *katakv.Error) {
	switch string(arg) {
	case "$":
		return s.LastID(), nil
	case "+":
		id, _ := s.TopID().Prev() // wraps around to MaxID if there are no entries, so nothing is read
		return id, nil
	case ">":
		return ID{}, errNewForRead
	}
	return parseExactID(arg, 0)
}
