package command

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The function of a blocking command such as BLPOP never waits: it returns elements if there are any, and nil
// otherwise, as in a transaction. The shard's leader makes the client wait, and executes the command again once there
// are elements.

// Wait describes how an operation waits after it has found nothing. Every part of a node that treats waiting operations
// differently from others decides by this description.
type Wait struct {
	syntax.Blocking
	// Type is the type of collection for whose elements the operation waits, in the first Keys of its keys.
	Type Type
	Keys int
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
	// Ticket is set if a node waits on behalf of its blocked clients.
	Ticket *Ticket
}

// After returns the rest of a wait that has lasted for some time. If its timeout has passed, the rest is the shortest
// wait, so that the command looks at its keys once more. w may be nil, and is not changed.
func (w *Wait) After(waited time.Duration) *Wait {
	if w == nil || w.Timeout == 0 {
		return w
	}
	rest := *w
	rest.Timeout = max(w.Timeout-waited, time.Millisecond)
	return &rest
}

// Briefly returns a copy of the wait with the shortest timeout.
func (w *Wait) Briefly() *Wait {
	brief := *w
	brief.Timeout = time.Millisecond
	return &brief
}

// Ticket holds the places of one node's clients among all that are blocked on a key.
type Ticket struct {
	Node katakv.NodeID
	// Number is higher in each of the node's tickets than in the one before.
	Number int64
	// Arrivals says since when its oldest clients have waited, in milliseconds since 1970, in ascending order.
	Arrivals []int64
}

// MayWait reports whether the command waits for elements, at least with some arguments.
func (s *Spec) MayWait() bool { return s.Wait != nil }

// waitWith returns how the command waits with valid arguments; nil: it does not.
func (s *Spec) waitWith(args [][]byte) *Wait {
	if s.Wait == nil {
		return nil
	}
	return s.Wait(args)
}

// NoElements reports whether this is the reply of a blocking operation that has found no elements.
func (r *Reply) NoElements() bool { return r.Kind == ReplyNil || r.Kind == ReplyNilArray }

// WrongType reports whether a key had another type of value than the operation needs.
func (r *Reply) WrongType() bool { return r.Kind == ReplyError && r.Err.Code == katakv.CodeWrongType }

// BlockingSpec completes the row of a blocking command such as BLPOP. Such a command pops elements from a
// collection of the given type and has a timeout in seconds among its arguments ([Spec.TimeoutAt]). s.Options is
// extended to check the timeout after the other options, and s.Wait is set, which describes to the shard's leader how
// to block the client.
func BlockingSpec(of Type, s *Spec) *Spec {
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
		_, err := syntax.ParseTimeout(args[at(args)])
		return err
	}
	s.Wait = func(args [][]byte) *Wait {
		w := &Wait{Type: of, Blocking: syntax.Blocking{TimeoutAt: at(args)}, Takes: true}
		w.Timeout, _ = syntax.ParseTimeout(args[w.TimeoutAt])
		positions := s.keyPositions(args)
		w.Keys = positions.count()
		return w
	}
	return s
}

// AtOnce returns a non-blocking copy of a blocking operation such as BLPOP. If the operation waits on several keys, the
// copy has only those at the given positions, with a matching numkeys argument.
func (op *Operation) AtOnce(keys ...int) Operation {
	now := *op
	now.Wait = nil
	if op.Wait.Keys == 1 {
		return now
	}
	positions := op.Spec.keyPositions(op.Args)
	first, behind := positions.at(0), positions.at(op.Wait.Keys-1)+1
	now.Args = slices.Clone(op.Args[:first])
	for _, i := range keys {
		now.Args = append(now.Args, op.Key(i))
	}
	now.Args = append(now.Args, op.Args[behind:]...)
	if op.Spec.CountAt > 0 {
		now.Args[op.Spec.CountAt] = syntax.Number(uint64(len(keys)))
	}
	return now
}
