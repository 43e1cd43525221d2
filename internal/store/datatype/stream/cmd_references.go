package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Results for each id that XDELEX and XACKDEL get.
const (
	entryAbsent      = -1
	entryDeleted     = 1
	entryStillNeeded = 2 // by a group
)

var (
	errIDCount     = syntax.Invalidf("Number of IDs must be a positive integer")
	errIDsMismatch = syntax.Invalidf("The `numids` parameter must match the number of arguments")
	errIDsMissing  = syntax.Invalidf("IDS option is required")
)

// references parses KEEPREF, DELREF or ACKED, the options that say how the deletion of a stream entry treats consumer
// groups that still refer to it. found is false for any other argument.
func references(option []byte) (r References, found bool) {
	switch {
	case syntax.EqualFold(option, "keepref"):
		return KeepReferences, true
	case syntax.EqualFold(option, "delref"):
		return DeleteReferences, true
	case syntax.EqualFold(option, "acked"):
		return Acknowledged, true
	}
	return 0, false
}

func isReferences(option []byte) bool {
	_, found := references(option)
	return found
}

// parseDeletion parses "[KEEPREF | DELREF | ACKED] IDS numids id ...", in either order, for XDELEX and XACKDEL. refs
// says how the deletion treats consumer groups that still refer to an entry, and is KEEPREF by default. The ids are
// returned unparsed.
func parseDeletion(args [][]byte) (refs References, ids [][]byte, err *katakv.Error) {
	chosen := false
	for len(args) > 0 {
		if r, found := references(args[0]); found && !chosen {
			refs, chosen = r, true
			args = args[1:]
			continue
		}
		if len(args) == 1 || !syntax.EqualFold(args[0], "ids") {
			return refs, nil, syntax.ErrSyntax
		}
		n, ok := syntax.ParseInt(args[1])
		switch args = args[2:]; {
		case !ok || n < 1:
			return refs, nil, errIDCount
		case n > int64(len(args)):
			return refs, nil, errIDsMismatch
		}
		ids, args = args[:n], args[n:]
	}
	if ids == nil {
		return refs, nil, errIDsMissing
	}
	return refs, ids, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xdelex", Syntax: "key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]", Arity: -5,
	Flags: command.SpecWrite | command.SpecFast, Since: "8.2.0", Complexity: "O(1) for each id", Access: "RW delete",
	Exec: deleteEntries,
	Summary: "Deletes entries, and with DELREF also what groups know of them; with ACKED only those that all groups " +
		"have acknowledged. For each id, returns 1 if the entry is deleted, 2 if a group needs it, -1 if there is none",
})

func deleteEntries(tx command.Tx, args [][]byte) command.Reply {
	return deleteEach(tx, args, nil, args[2:])
}

var _ = commands.Add(&command.Spec{
	Name: "xackdel", Syntax: "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]", Arity: -6,
	Flags: command.SpecWrite | command.SpecFast, Since: "8.2.0", Complexity: "O(1) for each id",
	Access: "RW update delete", Exec: acknowledgeAndDelete,
	Summary: "Acknowledges pending entries of a group, and deletes them as XDELEX does",
})

func acknowledgeAndDelete(tx command.Tx, args [][]byte) command.Reply {
	return deleteEach(tx, args, args[2], args[3:])
}

// deleteEach executes XDELEX, or XACKDEL if group is not nil. It deletes the listed entries, and replies with a
// status for each: deleted, absent, or kept because ACKED was given and a group still needs it. XACKDEL first
// acknowledges each entry in the group, and treats one that is not pending there as absent.
func deleteEach(tx command.Tx, args [][]byte, group []byte, rest [][]byte) command.Reply {
	s, err := OpenKey(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	refs, texts, err := parseDeletion(rest)
	if err != nil {
		return command.ErrorReply(err)
	}
	reply := command.Reply{Kind: command.ReplyArray, Array: make([]command.Reply, len(texts))}
	for i := range reply.Array {
		reply.Array[i] = command.IntReply(entryAbsent)
	}
	var g *Group
	if group != nil {
		g = s.Group(group)
	}
	if !s.Exists() || group != nil && g == nil {
		return reply
	}
	ids, err := parseExactIDs(texts)
	if err != nil {
		return command.ErrorReply(err)
	}
	// DELREF can change pending lists even if no entry is deleted, so the stream is then always saved.
	deleted, changed := 0, refs == DeleteReferences
	for i, id := range ids {
		if g != nil && !g.DeletePending(id) {
			continue
		}
		changed = changed || g != nil
		if !s.PrepareDelete(id, refs) {
			reply.Array[i].Int = entryStillNeeded
			continue
		}
		found := s.Delete(id)
		if found {
			deleted++
		}
		if found || g != nil {
			reply.Array[i].Int = entryDeleted
		}
	}
	if changed || deleted > 0 {
		s.Save()
	}
	if deleted > 0 {
		tx.Event(keyevent.Stream, "xdel", args[1])
	}
	return reply
}
