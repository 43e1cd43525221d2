package stream

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// SpreadRead is an XREAD or XREADGROUP whose streams are in several slots. The node that was asked executes it: it
// reads each stream for itself and joins the replies. If there are none and the command waits, it waits for entries by
// commands that take nothing, and reads again.
type SpreadRead struct {
	whole   command.Operation
	options syntax.XRead
	// after has, for each stream, the id behind which to wait for entries. XREADGROUP learns it anew before each read:
	// what came later may not have been delivered.
	after [][]byte
}

// A group must not deliver entries of one stream if another stream has no such group: as in Redis, the command then
// fails as a whole. So this command comes first. It returns the last id of the stream.
var _ = commands.AddInternal(&command.Spec{
	Name: "xreadgroupcheck", Arity: -7, Flags: command.SpecReadOnly, StreamsAt: 4, FindKeys: streamReadKeys,
	Wait: streamWait, FeatureLevel: feature.CrossShardBlocking, Options: syntax.Check(syntax.ParseXRead),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		o, _ := syntax.ParseXRead(args)
		r := groupRead{delivery: &delivery{XRead: o}, key: args[o.KeysAt]}
		if err := r.check(tx, args[o.KeysAt+o.Keys]); err != nil {
			return command.ErrorReply(err)
		}
		return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{idReply(r.stream.LastID())}}
	},
})

// SpreadStreams returns the read of streams in several slots.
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

// AskLastIDs returns the commands that must come before the next [SpreadRead.Reads], if any. Their replies go to
// [SpreadRead.Learn].
func (s *SpreadRead) AskLastIDs() []command.Operation {
	if s.inGroup() {
		return s.reads("xreadgroupcheck")
	}
	if s.whole.Wait == nil || !slices.ContainsFunc(s.after, syntax.IsLastID) {
		return nil
	}
	return s.each(func(i int) command.Operation { return command.New("lastids", s.whole.Key(i)) })
}

// Learn takes the last ids of the streams. It returns the first error.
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

// Join joins the replies to [SpreadRead.Reads]. What a group has delivered must reach its consumer, so an error counts
// only if there are no entries.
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

func (s *SpreadRead) each(operation func(i int) command.Operation) []command.Operation {
	operations := make([]command.Operation, s.options.Keys)
	for i := range operations {
		operations[i] = operation(i)
		operations[i].DB, operations[i].NoTouch = s.whole.DB, s.whole.NoTouch
	}
	return operations
}
