package check

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// ExactlyOnce checks keys that were absent before the history, whose writes are all in the history, and which are
// written by one kind of operation: APPEND of a different token each time, or INCRBY of one. It checks the keys of
// final, which has their final values; "" stands for absent.
//
// It finds writes that took effect twice, acknowledged writes that are missing, refused writes that took effect, and
// acknowledged writes that took effect in the wrong order: if one returned before another was called, it must come
// first. Writes of unknown outcome may have happened once or never. The time is nearly linear.
//
// No token of a key may be a prefix of another one, so that a value can be divided into tokens in only one way. It is
// enough that each token ends with the same separator.
func ExactlyOnce(h History, final map[string]string) error {
	writes := map[string][]*Operation{}
	for i := range h {
		op := &h[i]
		op.MustBeWellFormed()
		if !op.Kind.Writes() {
			continue
		}
		for _, key := range op.Keys {
			if _, judged := final[key]; judged {
				writes[key] = append(writes[key], op)
			}
		}
	}
	var found Findings
	for _, key := range slices.Sorted(maps.Keys(final)) {
		switch ops := writes[key]; {
		case every(ops, func(op *Operation) bool { return op.Kind == IncrBy && op.Delta == 1 }) && len(ops) > 0:
			checkCounter(&found, key, ops, final[key])
		case every(ops, func(op *Operation) bool { return op.Kind == Append }):
			checkAppends(&found, key, ops, final[key])
		default:
			found.Add("key %q: written by other operations than APPEND, or than INCRBY 1: it cannot be judged", key)
		}
	}
	return found.Err()
}

func every(ops []*Operation, holds func(*Operation) bool) bool {
	return !slices.ContainsFunc(ops, func(op *Operation) bool { return !holds(op) })
}

// acknowledged reports whether a write was acknowledged and took effect. One that got an error reply changed nothing.
func (op *Operation) acknowledged() bool {
	return op.Outcome == katakv.OutcomeApplied && op.Reply.Kind != ReplyError
}

// checkAppends checks that the APPENDs to one key were applied exactly once. Each appended a unique token, so splitting
// the final value into tokens shows which took effect, and in which order. It reports tokens that are duplicated, lost,
// or present although rejected, replies with a wrong length, and an order that contradicts real time.
func checkAppends(found *Findings, key string, ops []*Operation, final string) {
	byToken := map[string]*Operation{}
	var tokens []string
	var lengths []int // the different lengths of tokens; there are few
	for _, op := range ops {
		token := op.Values[0]
		byToken[token] = op
		tokens = append(tokens, token)
		if !slices.Contains(lengths, len(token)) {
			lengths = append(lengths, len(token))
		}
	}
	mustBePrefixFree(key, tokens)
	at := map[*Operation]int{} // the end of each token in the final value
	var order []*Operation
	for rest := final; rest != ""; {
		op := firstToken(rest, lengths, byToken)
		start := len(final) - len(rest)
		if op == nil {
			found.Add("key %q: byte %d of the final value begins no token: %s", key, start, Shorten(rest))
			return
		}
		rest = rest[len(op.Values[0]):]
		end := len(final) - len(rest)
		if first := at[op]; first > 0 {
			found.Add("key %q: appended twice, to bytes %d and %d: %v", key, first, end, op)
			continue
		}
		at[op] = end
		order = append(order, op)
	}
	for _, op := range ops {
		end, present := at[op]
		switch {
		case op.acknowledged() && !present:
			found.Add("key %q: acknowledged, but its token is not in the final value: %v", key, op)
		case op.acknowledged() && op.Reply.Int != int64(end):
			found.Add("key %q: the token ends at byte %d of the final value, not where the reply says: %v",
				key, end, op)
		case present && !op.acknowledged() && op.Outcome != katakv.OutcomeUnknown:
			found.Add("key %q: refused, but its token is in the final value: %v", key, op)
		}
	}
	checkOrder(found, key, order)
}

// firstToken returns the APPEND whose token (its unique value) is a prefix of text, or nil. lengths are the distinct
// lengths of all tokens. No token is a prefix of another, so at most one matches.
func firstToken(text string, lengths []int, byToken map[string]*Operation) *Operation {
	for _, n := range lengths {
		if n <= len(text) {
			if op := byToken[text[:n]]; op != nil {
				return op
			}
		}
	}
	return nil
}

// mustBePrefixFree stops the process if a workload uses a token that is empty or begins with another one. In sorted
// order a token comes directly before those that begin with it.
func mustBePrefixFree(key string, tokens []string) {
	slices.Sort(tokens)
	for i, token := range tokens {
		if token == "" || i > 0 && strings.HasPrefix(token, tokens[i-1]) {
			invariant.Check(false, "key %q: token %q is empty or begins with token %q", key, token, tokens[max(0, i-1)])
		}
	}
}

// checkCounter checks that the increments (INCRBY 1) of one key were applied exactly once. Acknowledged increments must
// have distinct replies, in an order that agrees with real time. The final count must include all of them, and may
// include those of unknown outcome.
func checkCounter(found *Findings, key string, ops []*Operation, final string) {
	var acknowledged []*Operation
	unknown := 0
	for _, op := range ops {
		switch {
		case op.acknowledged():
			acknowledged = append(acknowledged, op)
		case op.Outcome == katakv.OutcomeUnknown:
			unknown++
		}
	}
	// Each reply is the count after its increment, so the replies give the order in which the increments took effect.
	slices.SortStableFunc(acknowledged, func(a, b *Operation) int { return cmp.Compare(a.Reply.Int, b.Reply.Int) })
	for i, op := range acknowledged {
		if i > 0 && op.Reply.Int == acknowledged[i-1].Reply.Int {
			found.Add("key %q: two increments were answered alike: %v; %v", key, acknowledged[i-1], op)
		}
	}
	checkOrder(found, key, acknowledged)

	low, high := int64(len(acknowledged)), int64(len(acknowledged)+unknown)
	count, err := strconv.ParseInt(final, 10, 64)
	if final != "" && err != nil {
		found.Add("key %q: the final value is no counter: %s", key, Shorten(final))
		return
	}
	if count < low || count > high {
		found.Add("key %q: counts %d after %d acknowledged increments and %d of unknown outcome",
			key, count, low, unknown)
	}
	if n := len(acknowledged); n > 0 && (acknowledged[n-1].Reply.Int > count || acknowledged[0].Reply.Int < 1) {
		found.Add("key %q: counts %d in the end, but was answered from %d to %d: %v", key, count,
			acknowledged[0].Reply.Int, acknowledged[n-1].Reply.Int, acknowledged[n-1])
	}
}

// checkOrder checks that order, the order in which writes to a key took effect, agrees with real time: a write that
// returned before another was called must come first. Comparing each write with the latest call among its predecessors
// is enough, and takes linear time.
func checkOrder(found *Findings, key string, order []*Operation) {
	var latest *Operation
	for _, op := range order {
		if latest != nil && op.Return < latest.Call {
			found.Add("key %q: took effect in the wrong order: first %v; then, though it had returned before, %v",
				key, latest, op)
		}
		if latest == nil || op.Call > latest.Call {
			latest = op
		}
	}
}
