package command

import (
	"math"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
)

// The function of a blocking command such as BLPOP never waits: it returns elements if there are any, and nil
// otherwise, as in a transaction. The shard's leader makes the client wait, and executes the command again once there
// are elements.

// Wait describes how an operation waits after it has found nothing. Every part of a node that treats waiting operations
// differently from others decides by this description.
type Wait struct {
	// Type is the type of collection for whose elements the operation waits, in the first Keys of its keys.
	Type Type
	Keys int
	// Timeout is how long the operation waits at most; zero means without limit.
	Timeout time.Duration
	// TimeoutAt is the position of the timeout in the arguments.
	TimeoutAt int
	// Takes is set if the operation takes the elements that it returns. Then each element goes to one client, and the
	// one that has waited longest is served first. Otherwise the operation only reads, and all clients are served.
	Takes bool
	// Group is the consumer group for which the operation takes entries of a stream, "" for others. Operations with
	// different groups do not compete. An operation with a group ends with an error once the key holds no stream any
	// more, or the stream has no such group.
	Group string
	// Claims is set if the operation also takes entries that were pending for MinIdle milliseconds. These become
	// available as time passes, without a write.
	Claims  bool
	MinIdle int64
	// AfterLastID is set if an id of XREAD is $: the operation waits for what is added after it begins. Before it
	// waits, the ids at that time must be put in place of $: see [Operation.AskLastIDs].
	AfterLastID bool

	inMilliseconds bool // the timeout is a whole number of milliseconds, not a number of seconds
}

// MayWait reports whether the command waits for elements, at least with some arguments.
func (s *Spec) MayWait() bool { return s.wait != nil || s.StreamsAt > 0 }

// waitWith returns how the command waits with valid arguments; nil: it does not.
func (s *Spec) waitWith(args [][]byte) *Wait {
	switch {
	case s.wait != nil:
		return s.wait(args)
	case s.StreamsAt > 0:
		return streamWait(args)
	}
	return nil
}

// WaitOf returns how a whole command waits, also one inside KATA ONCE, WITH and the like. It returns nil if the command
// does not wait or is invalid.
func WaitOf(args [][]byte) *Wait {
	if len(args) == 0 || !mayWait(args[0]) {
		return nil
	}
	all := slices.Clone(args) // so that the caller's slice can stay on the stack
	for from := 0; from < len(all) && mayWait(all[from]); {
		rest := all[from:]
		spec, refusal := Resolve(rest)
		if refusal != nil {
			return nil
		}
		if spec.CommandAt > 0 {
			from += spec.CommandAt
			continue
		}
		if !spec.MayWait() || spec.Options != nil && spec.Options(rest) != nil {
			return nil
		}
		w := spec.waitWith(rest)
		if w != nil {
			w.TimeoutAt += from
		}
		return w
	}
	return nil
}

// mayWait is a fast check that excludes most commands by their first letters, because [WaitOf] is called for every
// command.
func mayWait(name []byte) bool {
	if len(name) < 2 {
		return false
	}
	first, second := name[0]|0x20, name[1]|0x20
	return first == 'b' || first == 'k' || first == 'x' && second == 'r'
}

// AppendTimeout appends the argument that makes the operation wait for so long, and at least for a millisecond, since
// zero would mean without limit.
func (w *Wait) AppendTimeout(dst []byte, timeout time.Duration) []byte {
	ms := max(Milliseconds(timeout), 1)
	if w.inMilliseconds {
		return strconv.AppendInt(dst, ms, 10)
	}
	return strconv.AppendFloat(dst, float64(ms)/1000, 'f', -1, 64)
}

// NoElements reports whether this is the reply of a blocking operation that has found no elements.
func (r *Reply) NoElements() bool { return r.Kind == ReplyNil || r.Kind == ReplyNilArray }

// WrongType reports whether a key had another type of value than the operation needs.
func (r *Reply) WrongType() bool { return r.Kind == ReplyError && r.Err.Code == katakv.CodeWrongType }

// parseTimeout parses a number of seconds and rounds it up to a millisecond.
func parseTimeout(text []byte) (time.Duration, *katakv.Error) {
	seconds, ok := parseLongDouble(text)
	if !ok {
		return 0, katakv.Errorf(katakv.CodeInvalid, "timeout is not a float or out of range")
	}
	if seconds.Sign() < 0 {
		return 0, katakv.Errorf(katakv.CodeInvalid, "timeout is negative")
	}
	const most = math.MaxInt64 / 1_000_000_000
	if seconds.Cmp(big.NewFloat(most)) >= 0 {
		return 0, katakv.Errorf(katakv.CodeInvalid, "timeout is out of range")
	}
	ms, accuracy := seconds.Mul(seconds, big.NewFloat(1000)).Int64()
	if accuracy == big.Below {
		ms++
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// skipFirst returns a check that ignores the first argument, for a command that has one more than the command for which
// check was written.
func skipFirst(check func(args [][]byte) *katakv.Error) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error { return check(args[1:]) }
}

// waitingSpec completes the row of a blocking command, which has a timeout in seconds among its arguments
// ([Spec.TimeoutAt]) and takes elements. Its options are checked first, then the timeout.
func waitingSpec(s *Spec) *Spec {
	at := func(args [][]byte) int {
		if s.TimeoutAt < 0 {
			return len(args) + s.TimeoutAt
		}
		return s.TimeoutAt
	}
	others := s.Options
	s.Options = func(args [][]byte) *katakv.Error {
		if others != nil {
			if err := others(args); err != nil {
				return err
			}
		}
		_, err := parseTimeout(args[at(args)])
		return err
	}
	of := TypeSortedSet
	if s.Group == GroupList {
		of = TypeList
	}
	s.wait = func(args [][]byte) *Wait {
		w := &Wait{Type: of, TimeoutAt: at(args), Takes: true}
		w.Timeout, _ = parseTimeout(args[w.TimeoutAt])
		positions := s.keyPositions(args)
		w.Keys = positions.count()
		return w
	}
	return s
}

// waitingMoveSpec is waitingSpec for a command that moves an element from its first key to its second.
func waitingMoveSpec(s *Spec) *Spec {
	wait := waitingSpec(s).wait
	s.wait = func(args [][]byte) *Wait {
		w := wait(args)
		w.Keys = 1
		return w
	}
	return s
}
