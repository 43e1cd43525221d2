package history

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/test/harness"
)

// form is how the commands of an operation are sent.
type form string

const (
	single           form = ""
	multi            form = "MULTI"
	script           form = "EVAL"
	oneKeyScript     form = "EVAL with one declared key"
	undeclaredScript form = "EVAL without declared keys"
)

// operation is what must take effect atomically: a command, a transaction or a script.
type operation struct {
	form     form
	commands []command
	// timeout is how long a blocking command waits. It is zero for other operations.
	timeout time.Duration

	client int
	via    string // the node and port
	// The operations of a pipeline have the same client and the same time of sending.
	sent, answered time.Duration
	// blocked is a time at which a pop was known to be waiting, or zero.
	blocked time.Duration
	outcome katakv.Outcome
	replies []string // one for each command, if it was applied
	err     error    // otherwise
}

func (op *operation) writes() bool  { return slices.ContainsFunc(op.commands, command.writes) }
func (op *operation) unknown() bool { return op.outcome == katakv.OutcomeUnknown }

func (op *operation) timedOut() bool {
	return op.timeout > 0 && op.outcome == katakv.OutcomeApplied && op.replies[0] == null
}

// awaited returns the keys from which a blocking pop takes an element, and nil for other operations.
func (op *operation) awaited() []string {
	first := op.commands[0]
	switch {
	case op.timeout == 0 || !first.writes():
		return nil
	case first[0] == "BLMOVE":
		return first.keys()[:1]
	}
	return first.keys()
}

func (op *operation) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%8.2f to %8.2f ms  client %d, %-8s ", op.sent.Seconds()*1e3, op.answered.Seconds()*1e3,
		op.client, op.via)
	if op.form != single {
		fmt.Fprintf(&text, "%s: ", op.form)
	}
	for i, c := range op.commands {
		if i > 0 {
			text.WriteString("; ")
		}
		text.WriteString(c.String())
		if op.replies != nil {
			text.WriteString(" -> " + op.replies[i])
		}
	}
	if op.blocked > 0 {
		fmt.Fprintf(&text, " (blocked by %.2f ms)", op.blocked.Seconds()*1e3)
	}
	if op.err != nil {
		fmt.Fprintf(&text, " failed: %v", op.err)
	}
	return text.String()
}

// event is an operation with its constraints on the order. Events refer to each other by their index.
type event struct {
	*operation
	index int
	// after are the earlier events of its pipeline that must come first.
	after []int
	// behind are the pops that were known to be waiting when this pop was sent.
	behind []*event
}

// eventsOf returns the events of a history in which each client's operations are in the order of sending. It omits
// what says nothing about the data: failed reads, and writes that were not applied.
func eventsOf(history []*operation) []*event {
	var events []*event
	for _, op := range history {
		mayHaveWritten := op.unknown() && op.writes()
		if op.outcome == katakv.OutcomeApplied || mayHaveWritten {
			events = append(events, &event{operation: op, index: len(events)})
		}
	}
	for _, e := range events {
		for _, other := range events {
			earlierInPipeline := other.client == e.client && other.sent == e.sent && other.index < e.index
			// A write of unknown outcome may take effect after later reads, but later writes must not overtake it.
			if earlierInPipeline && (e.writes() || !other.unknown()) {
				e.after = append(e.after, other.index)
			}
			waitedLonger := other.blocked > 0 && other.blocked < e.sent && !other.unknown()
			if waitedLonger && e.awaited() != nil {
				e.behind = append(e.behind, other)
			}
		}
	}
	return events
}

// interval returns when the event may have taken effect. One of unknown outcome can be placed after all others, which
// is the same as never.
func (e *event) interval() (from, to time.Duration) {
	switch {
	case e.unknown():
		return e.sent, check.Never
	case e.timedOut():
		// Its keys must be empty late in its wait, or it has slept through an element. The server's clock is coarse.
		return min(e.sent+e.timeout/2, e.answered), e.answered
	}
	return e.sent, e.answered
}

// state is the server after some events. It is immutable.
type state struct {
	data   database
	paused bool
	// done marks those events. Porcupine compares that set itself.
	done []bool
}

// step returns the state after an event, or nil if the event cannot be next.
func (s *state) step(e *event) *state {
	outOfOrder := slices.ContainsFunc(e.after, func(earlier int) bool { return !s.done[earlier] })
	heldBack := s.paused && e.writes() && !e.timedOut()
	if outOfOrder || heldBack || s.jumpsQueue(e) {
		return nil
	}
	next := *s
	if e.writes() {
		next.data = maps.Clone(s.data)
	}
	for i, c := range e.commands {
		if e.unknown() {
			next.data.explains(c, "")
		} else if !next.data.explains(c, e.replies[i]) {
			return nil
		}
		if c[0] == "CLIENT" {
			next.paused = c[1] == "PAUSE"
		}
	}
	next.done = slices.Clone(s.done)
	next.done[e.index] = true
	return &next
}

// jumpsQueue reports whether a pop would take an element ahead of clients that have waited longer. Redis serves a
// client once it is the first in the queue of any key that has elements.
func (s *state) jumpsQueue(e *event) bool {
	if len(e.behind) == 0 {
		return false
	}
	filled := s.data.present(e.awaited())
	for _, key := range filled {
		isAhead := func(other *event) bool { return !s.done[other.index] && slices.Contains(other.awaited(), key) }
		if !slices.ContainsFunc(e.behind, isAhead) {
			return false
		}
	}
	return len(filled) > 0
}

var hashSeed = maphash.MakeSeed()

func (s *state) hash() (sum uint64) {
	for key, elements := range s.data {
		hash := maphash.String(hashSeed, key)
		for _, element := range elements {
			hash = check.Mix(hash, maphash.String(hashSeed, element))
		}
		sum += hash
	}
	return sum
}

func (s *state) equal(other *state) bool {
	return s.paused == other.paused && maps.EqualFunc(s.data, other.data, slices.Equal)
}

// errUnexplained is the verdict on a history that one server cannot produce.
var errUnexplained = errors.New("one server cannot explain this history")

// verify searches for an order of the operations in which one server, starting empty, gives all their replies. The
// order must respect real time and each pipeline. A blocking command takes effect at one moment of its call.
func verify(history []*operation) error {
	events := eventsOf(history)
	start := &state{data: database{}, done: make([]bool, len(events))}
	model := porcupine.Model{
		Init: func() any { return start },
		Step: func(s, e, _ any) (bool, any) {
			next := s.(*state).step(e.(*event))
			return next != nil, next
		},
		Equal: func(a, b any) bool { return a.(*state).equal(b.(*state)) },
		Hash:  func(s any) uint64 { return s.(*state).hash() },
	}
	var calls []porcupine.Operation
	for _, e := range events {
		from, to := e.interval()
		calls = append(calls, porcupine.Operation{Input: e, Call: int64(from), Return: int64(to)})
	}
	result, info := porcupine.CheckOperationsVerbose(model, calls, harness.Patience)
	switch result {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("%s:\n%s", check.TimedOutMessage, describe(history, nil))
	}
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	marks, end := markOrder(events, longest, start)
	return fmt.Errorf("%w. Numbers show the longest order that fits, and ?? what cannot follow it:\n%s"+
		"That order leaves %v, paused: %v", errUnexplained, describe(history, marks), end.data, end.paused)
}

// markOrder labels operations with their place in an incomplete order, or as the candidates for the next place. It also
// returns the state after that order.
func markOrder(events []*event, order []int, s *state) (map[*operation]string, *state) {
	marks := make(map[*operation]string)
	for place, index := range order {
		marks[events[index].operation] = fmt.Sprint(place + 1)
		s = s.step(events[index])
	}
	rest := slices.DeleteFunc(slices.Clone(events), func(e *event) bool { return s.done[e.index] })
	deadline := check.Never
	for _, e := range rest {
		_, to := e.interval()
		deadline = min(deadline, to)
	}
	for _, e := range rest {
		from, _ := e.interval()
		hasTurn := !slices.ContainsFunc(e.after, func(earlier int) bool { return !s.done[earlier] })
		if from <= deadline && hasTurn {
			marks[e.operation] = "??"
		}
	}
	return marks, s
}

// describe returns one line for each operation, in the order of sending.
func describe(history []*operation, marks map[*operation]string) string {
	sorted := slices.Clone(history)
	slices.SortStableFunc(sorted, func(a, b *operation) int { return cmp.Compare(a.sent, b.sent) })
	var text strings.Builder
	for _, op := range sorted {
		fmt.Fprintf(&text, "%3s %v\n", marks[op], op)
	}
	return text.String()
}
