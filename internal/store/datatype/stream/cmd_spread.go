package stream

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// SpreadRead is an XREAD or XREADGROUP whose streams are in several slots. The client's node executes it: it reads
// each stream separately and joins the replies. If there are no entries and the command blocks, the node waits with
// commands that consume nothing, and then reads again.
type SpreadRead struct {
	whole   command.Operation
	options syntax.XRead
	// after has, for each stream, the id after which to wait for entries. XREADGROUP fetches the last ids again
	// before each read, since an entry that is added later may have been missed by the read.
	after [][]byte
}

// A group must not deliver entries of one stream if another stream has no such group: as in Redis, the command then
// fails as a whole. So this command comes first. It returns the last id of the stream.
var _ = commands.AddInternal(&command.Spec{
	Name: "xreadgroupcheck", Arity: -7, Flags: command.SpecReadOnly, StreamsAt: 4, FindKeys: streamReadKeys,
	Wait: streamWait, Options: syntax.Check(syntax.ParseXRead),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		o, _ := syntax.ParseXRead(args)
		r := groupRead{delivery: &delivery{XRead: o}, key: args[o.KeysAt]}
		if err := r.check(tx, args[o.KeysAt+o.Keys]); err != nil {
			return command.ErrorReply(err)
		}
		return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{idReply(r.stream.LastID())}}
	},
})

// SpreadStreams prepares an XREAD or XREADGROUP whose streams are in several slots, to be executed as one read for
// each stream. It clones the arguments because, for XREAD, s.after aliases their ids, and each $ is later replaced in
// place. XREADGROUP must keep its ids, so it gets a separate slice for the ids to wait after.
func SpreadStreams(op *command.Operation) *SpreadRead {
	s := &SpreadRead{whole: *op}
	s.options, _ = syntax.ParseXRead(op.Args)
	s.whole.Args = slices.Clone(op.Args)
	s.after = s.options.IDs(s.whole.Args)
	if s.inGroup() {
		s.after = make([][]byte, s.options.Keys)
	}
	return s
}

func (s *SpreadRead) inGroup() bool { return s.options.Group != nil }

// Whole returns the command, with ids in place of $ once these are known.
func (s *SpreadRead) Whole() command.Operation { return s.whole }

// AskLastIDs returns the commands that fetch each stream's last id before the next [SpreadRead.Reads], or nil if none
// are needed. Their replies go to [SpreadRead.Learn]. XREADGROUP always needs them, and they also check that each
// stream has the group before any stream delivers entries. XREAD needs them only to resolve $ before it blocks.
func (s *SpreadRead) AskLastIDs() []command.Operation {
	if s.inGroup() {
		return s.reads("xreadgroupcheck")
	}
	if s.whole.Wait == nil || !slices.ContainsFunc(s.after, syntax.IsLastID) {
		return nil
	}
	return s.each(func(i int) command.Operation { return command.New("lastids", s.whole.Key(i)) })
}

// Learn stores the replies to [SpreadRead.AskLastIDs], the last id of each stream, as the ids after which a blocked
// read waits for entries. For XREAD it replaces only $, and keeps the client's explicit ids. It returns the first
// error among the replies.
func (s *SpreadRead) Learn(replies []command.Reply) *katakv.Error {
	for i := range replies {
		if replies[i].Kind == command.ReplyError {
			return replies[i].Err
		}
		if s.inGroup() || syntax.IsLastID(s.after[i]) {
			s.after[i] = replies[i].Array[0].Bulk
		}
	}
	return nil
}

// Reads returns a command for each stream. None waits.
func (s *SpreadRead) Reads() []command.Operation { return s.reads(s.whole.Spec.Name) }

// reads splits a multi-stream XREAD or XREADGROUP into one command with the given name for each stream. Each has the
// original options without BLOCK and its timeout, since the client's node does the waiting for all streams.
func (s *SpreadRead) reads(name string) []command.Operation {
	return s.each(func(i int) command.Operation {
		args := slices.Clone(s.whole.Args[1:s.options.KeysAt])
		if at := s.options.BlockAt; at > 0 {
			args = slices.Delete(args, at-2, at)
		}
		return command.New(name, append(args, s.whole.Key(i), s.options.IDs(s.whole.Args)[i])...)
	})
}

// After returns the id after which the i-th stream has entries that the last read did not see.
func (s *SpreadRead) After(i int) []byte { return s.after[i] }

// AwaitEntries returns the operation that waits until a stream has an entry after an id. It takes nothing.
func AwaitEntries(key, after []byte) command.Operation {
	return command.New("xread", []byte("COUNT"), []byte("1"), []byte("BLOCK"), []byte("0"), []byte("STREAMS"), key,
		after)
}

// Consumer returns the consumer's name; nil for XREAD.
func (s *SpreadRead) Consumer() []byte { return s.options.Consumer }

// Join combines the per-stream replies to [SpreadRead.Reads] into the reply of the whole XREAD or XREADGROUP. If
// there are no entries, it returns the first error, or else a nil array.
//
// If there are entries, XREADGROUP ignores errors: the group has recorded the entries as delivered, so they must
// reach the consumer. XREAD returns the first error, unless that only says that the reply size limit was reached
// (CodeNoRoom).
func (s *SpreadRead) Join(replies []command.Reply) command.Reply {
	joined := command.Reply{Kind: command.ReplyPairMap}
	var failure *command.Reply
	for i := range replies {
		if reply := &replies[i]; reply.Kind != command.ReplyError {
			joined.Array = append(joined.Array, reply.Array...)
		} else if failure == nil {
			failure = reply
		}
	}
	switch found := len(joined.Array) > 0; {
	case failure != nil && (!found || !s.inGroup() && failure.Err.Code != katakv.CodeNoRoom):
		return *failure
	case !found:
		return command.Reply{Kind: command.ReplyNilArray}
	}
	return joined
}

// each builds one operation for each stream of an XREAD or XREADGROUP over several slots. All inherit the command's
// database and NoTouch, which keeps them from updating the access statistics of their keys.
func (s *SpreadRead) each(operation func(i int) command.Operation) []command.Operation {
	operations := make([]command.Operation, s.options.Keys)
	for i := range operations {
		operations[i] = operation(i)
		operations[i].DB, operations[i].NoTouch = s.whole.DB, s.whole.NoTouch
	}
	return operations
}
