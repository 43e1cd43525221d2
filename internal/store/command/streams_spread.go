package command

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// SpreadRead is an XREAD or XREADGROUP whose streams are in several slots. The node that was asked executes it: it
// reads each stream for itself and joins the replies. If there are none and the command waits, it waits for entries by
// commands that take nothing, and reads again.
type SpreadRead struct {
	whole   Operation
	options streamReadOptions
	// after has, for each stream, the id behind which to wait for entries. XREADGROUP learns it anew before each read:
	// what came later may not have been delivered.
	after [][]byte
}

// A group must not deliver entries of one stream if another stream has no such group: as in Redis, the command then
// fails as a whole. So this command comes first. It returns the last id of the stream.
var _ = registerForNodes(&Spec{
	Name: "xreadgroupcheck", Arity: -7, Flags: SpecReadOnly, StreamsAt: 4, FeatureLevel: feature.Level10,
	Options: checkStreamRead,
	Exec: func(tx Tx, args [][]byte) Reply {
		o, _ := parseStreamRead(args)
		r := groupRead{streamReadOptions: &o, key: args[o.keysAt]}
		if err := r.check(tx, args[o.keysAt+o.keys]); err != nil {
			return ErrorReply(err)
		}
		return Reply{Kind: ReplyArray, Array: []Reply{idReply(r.stream.LastID())}}
	},
})

// SpreadStreams returns the read of streams in several slots.
func SpreadStreams(op *Operation) *SpreadRead {
	s := &SpreadRead{whole: *op}
	s.options, _ = parseStreamRead(op.Args)
	s.whole.Args = slices.Clone(op.Args)
	s.after = s.options.ids(s.whole.Args)
	if s.inGroup() {
		s.after = make([][]byte, s.options.keys)
	}
	return s
}

func (s *SpreadRead) inGroup() bool { return s.options.group != nil }

// Whole returns the command, with ids in place of $ once these are known.
func (s *SpreadRead) Whole() Operation { return s.whole }

// AskLastIDs returns the commands that must come before the next [SpreadRead.Reads], if any. Their replies go to
// [SpreadRead.Learn].
func (s *SpreadRead) AskLastIDs() []Operation {
	if s.inGroup() {
		return s.reads("xreadgroupcheck")
	}
	if s.whole.Wait == nil || !slices.ContainsFunc(s.after, isLastID) {
		return nil
	}
	return s.each(func(i int) Operation { return New("lastids", s.whole.Key(i)) })
}

// Learn takes the last ids of the streams. It returns the first error.
func (s *SpreadRead) Learn(replies []Reply) *katakv.Error {
	for i := range replies {
		if replies[i].Kind == ReplyError {
			return replies[i].Err
		}
		if s.inGroup() || isLastID(s.after[i]) {
			s.after[i] = replies[i].Array[0].Bulk
		}
	}
	return nil
}

// Reads returns a command for each stream. None waits.
func (s *SpreadRead) Reads() []Operation { return s.reads(s.whole.Spec.Name) }

func (s *SpreadRead) reads(name string) []Operation {
	return s.each(func(i int) Operation {
		args := slices.Clone(s.whole.Args[1:s.options.keysAt])
		if at := s.options.blockAt; at > 0 {
			args = slices.Delete(args, at-2, at)
		}
		return New(name, append(args, s.whole.Key(i), s.options.ids(s.whole.Args)[i])...)
	})
}

// After returns the id after which the i-th stream has entries that the last read did not see.
func (s *SpreadRead) After(i int) []byte { return s.after[i] }

// AwaitEntries returns the operation that waits until a stream has an entry after an id. It takes nothing.
func AwaitEntries(key, after []byte) Operation {
	return New("xread", []byte("COUNT"), []byte("1"), []byte("BLOCK"), []byte("0"), []byte("STREAMS"), key, after)
}

// Consumer returns the consumer's name; nil for XREAD.
func (s *SpreadRead) Consumer() []byte { return s.options.consumer }

// Join joins the replies to [SpreadRead.Reads]. What a group has delivered must reach its consumer, so an error counts
// only if there are no entries.
func (s *SpreadRead) Join(replies []Reply) Reply {
	joined := Reply{Kind: ReplyPairMap}
	var failure *Reply
	for i := range replies {
		if reply := &replies[i]; reply.Kind != ReplyError {
			joined.Array = append(joined.Array, reply.Array...)
		} else if failure == nil {
			failure = reply
		}
	}
	switch found := len(joined.Array) > 0; {
	case failure != nil && (!found || !s.inGroup() && failure.Err.Code != katakv.CodeNoRoom):
		return *failure
	case !found:
		return Reply{Kind: ReplyNilArray}
	}
	return joined
}

func (s *SpreadRead) each(command func(i int) Operation) []Operation {
	operations := make([]Operation, s.options.keys)
	for i := range operations {
		operations[i] = command(i)
		operations[i].DB, operations[i].Untraced = s.whole.DB, s.whole.Untraced
	}
	return operations
}
