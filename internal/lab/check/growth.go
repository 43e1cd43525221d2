package check

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
)

// Growth checks keys that can only grow: absent before the history, and written only by APPEND, or only by INCRBY of
// positive numbers. It ignores other keys. For each key it compares the lengths or numbers in the replies. Each of them
// must be
//
//   - at least what any earlier reply said: less is a stale read or a lost write;
//   - more than that, if the operation made the key grow;
//   - at most what all writes called before the reply can have made: more was invented, or applied twice.
//
// The time is nearly linear, so it suits histories that are too long for a search.
func Growth(h History) error {
	byKey := map[string][]measurement{}
	appended, counted, other := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for i := range h {
		op := &h[i]
		op.MustBeWellFormed()
		switch {
		case op.Kind == Append:
			appended[op.Keys[0]] = true
		case op.Kind == IncrBy && op.Delta > 0:
			counted[op.Keys[0]] = true
		case op.Kind.Writes():
			for _, key := range op.Keys {
				other[key] = true
			}
		}
		if op.IsRelevant() {
			addMeasurements(op, byKey)
		}
	}
	var found Findings
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if !other[key] && appended[key] != counted[key] {
			checkGrowth(&found, key, byKey[key], counted[key])
		}
	}
	return found.Err()
}

// measurement is what the reply to one operation says about one key.
type measurement struct {
	*Operation
	reply Reply
}

// addMeasurements files an operation under each of its keys, with the part of the reply that concerns that key, for
// [Growth]. It skips EXISTS, whose reply is neither a length nor a counter's value.
func addMeasurements(op *Operation, byKey map[string][]measurement) {
	for i, key := range op.Keys {
		seen := measurement{op, op.Reply}
		switch op.Kind {
		case Exists:
			continue
		case MGet:
			if i >= len(op.Reply.Array) {
				continue
			}
			seen.reply = op.Reply.Array[i]
		}
		byKey[key] = append(byKey[key], seen)
	}
}

// value returns the size of a growing key according to one reply: its number if counter is set, and otherwise its
// length. It returns false if the reply does not show that size.
func (s *measurement) value(counter bool) (int64, bool) {
	switch {
	case s.Outcome != katakv.OutcomeApplied || s.reply.Kind == ReplyError || s.Kind == Strlen && counter:
		return 0, false
	case s.reply.Kind == Int:
		return s.reply.Int, true
	case s.reply.Kind != Bulk:
		// A nil reply: the key does not exist yet.
		return 0, true
	case counter:
		n, err := strconv.ParseInt(s.reply.Bulk, 10, 64)
		return n, err == nil
	default:
		return int64(len(s.reply.Bulk)), true
	}
}

// growth returns how much the operation adds to a key's length (APPEND) or number (INCRBY) if it takes effect. Checkers
// sum it to bound the values that reads may see.
func (op *Operation) growth() int64 {
	switch op.Kind {
	case Append:
		return int64(len(op.Values[0]))
	case IncrBy:
		return op.Delta
	case Transaction: // the most that it can add to any one key
		sum := int64(0)
		for i := range op.Multi.Steps {
			sum += op.Multi.Steps[i].growth()
		}
		return sum
	}
	return 0
}

// checkGrowth checks the replies about one key that only grows: a counter, or the length of an appended string. It
// makes two sweeps in time order, one for the lower bound of each reply and one for the upper bound.
func checkGrowth(found *Findings, key string, all []measurement, counter bool) {
	byCall, byReturn := all, slices.Clone(all)
	slices.SortStableFunc(byCall, func(a, b measurement) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(byReturn, func(a, b measurement) int { return cmp.Compare(a.Return, b.Return) })

	// Lower bound: a reply is at least the largest value that was returned before its call, plus its own growth. Less
	// is a stale read or a lost write.
	var most *measurement // the largest value among those that have returned
	highest := int64(0)
	ended := byReturn
	for i := range byCall {
		op := &byCall[i]
		for ; len(ended) > 0 && ended[0].Return < op.Call; ended = ended[1:] {
			if n, known := ended[0].value(counter); known && n > highest {
				highest, most = n, &ended[0]
			}
		}
		n, known := op.value(counter)
		if known && most != nil && n < highest+op.growth() {
			found.Add("key %q: told %d, though %d had been told before it was called: %v; before: %v", key, n, highest,
				op.Operation, most.Operation)
		}
	}
	// Upper bound: a reply is at most the sum of all writes that were called before it returned. More means that a
	// write was invented or applied twice.
	possible := int64(0)
	called := byCall
	for i := range byReturn {
		op := &byReturn[i]
		for ; len(called) > 0 && called[0].Call <= op.Return; called = called[1:] {
			possible += called[0].growth()
		}
		if n, known := op.value(counter); known && (n > possible || n < op.growth()) {
			found.Add("key %q: told %d, though all writes until it returned make %d: %v",
				key, n, possible, op.Operation)
		}
	}
}
