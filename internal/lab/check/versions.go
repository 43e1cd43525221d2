package check

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
)

// versions are the values that a key had, in the order of its shard's log, as far as acknowledged writes show: each of
// them returns the index at which it took effect. The checkers of reads that may be stale use them.
//
// Values identify writes: those of registers are unique, counters only count up, and for keys that are appended to the
// length is the value. The order of writes with the same index is unknown.
type versions struct {
	all []version
	// uncertain are the writes of unknown outcome, which may have taken effect at any later index, or never.
	uncertain []*Operation
	// appended is set for a key that is appended to.
	appended bool
}

// version is the value of a key after one write.
type version struct {
	*Operation
	index   katakv.Index
	value   string
	present bool
}

// versionsOf reconstructs the successive values of every key from a history's acknowledged writes, sorted by the log
// index in their replies. The checkers of weaker read levels use them to tell how stale a read was. Writes of unknown
// outcome or without an index cannot be ordered, and are listed as uncertain.
func versionsOf(h History) map[string]*versions {
	byKey := map[string]*versions{}
	of := func(key string) *versions {
		if byKey[key] == nil {
			byKey[key] = &versions{}
		}
		return byKey[key]
	}
	for i := range h {
		op := &h[i]
		op.MustBeWellFormed()
		for at, key := range op.Keys {
			v := of(key)
			v.appended = v.appended || op.Kind == Append
			switch {
			case !op.Kind.Writes():
			case op.Outcome == katakv.OutcomeUnknown, op.Outcome == katakv.OutcomeApplied && op.Served.Index == 0:
				v.uncertain = append(v.uncertain, op)
			case op.Outcome == katakv.OutcomeApplied:
				if value, present, wrote := op.valueAfter(at); wrote {
					v.all = append(v.all, version{op, op.Served.Index, value, present})
				}
			}
		}
	}
	for _, v := range byKey { // the order does not matter
		slices.SortStableFunc(v.all, func(a, b version) int { return cmp.Compare(a.index, b.index) })
	}
	return byKey
}

// valueAfter derives, from an acknowledged write and its reply, the value of its i-th key afterwards. wrote is false if
// the reply shows that the write had no effect, such as SET NX on an existing key. For INCRBY and APPEND the value is
// the number in the reply: a string's length identifies its version.
func (op *Operation) valueAfter(i int) (value string, present, wrote bool) {
	switch op.Kind {
	case Set:
		// With GET, the reply is the old value. It shows whether the key existed, and so whether NX or XX allowed the
		// write.
		old := op.Reply.Kind == Bulk
		switch {
		case op.Options == IfPresent|WithGet:
			wrote = old
		case op.Options == IfAbsent|WithGet:
			wrote = !old
		case op.Options&WithGet != 0:
			wrote = true
		default:
			wrote = op.Reply.Kind == OK
		}
		return op.Values[0], true, wrote
	case SetNX:
		return op.Values[0], true, op.Reply.Int == 1
	case CompareAndSet:
		return op.Values[1], true, op.Reply.Int == 1
	case MSet:
		return op.Values[i], true, true
	case Del:
		return "", false, op.Reply.Int > 0
	case Transaction:
		return op.valueAfterSteps(i)
	default:
		return strconv.FormatInt(op.Reply.Int, 10), true, op.Reply.Kind == Int
	}
}

// changed reports whether an acknowledged write changed anything. If not, it may have been answered without a log
// entry.
func (op *Operation) changed() bool {
	for i := range op.Keys {
		if _, _, wrote := op.valueAfter(i); wrote {
			return true
		}
	}
	return false
}

// keyRead is the value of one key in the reply to a read.
type keyRead struct {
	*Operation
	key     string
	value   string
	present bool
}

// keyReads returns what a successful GET or MGET saw of each key, for the checkers of weaker read levels, and nil for
// other operations. The value of a key that is appended to is replaced by its length: APPEND replies only with the
// length, so the key's versions are known by that.
func (op *Operation) keyReads(byKey map[string]*versions) []keyRead {
	if op.Kind.Writes() || op.Outcome != katakv.OutcomeApplied {
		return nil
	}
	var replies []Reply
	switch {
	case op.Kind == Get:
		replies = []Reply{op.Reply}
	case op.Kind == MGet && len(op.Reply.Array) == len(op.Keys):
		replies = op.Reply.Array
	default:
		return nil
	}
	var all []keyRead
	for i, key := range op.Keys {
		l := keyRead{Operation: op, key: key, value: replies[i].Bulk, present: replies[i].Kind == Bulk}
		if l.present && byKey[key].appended {
			l.value = strconv.Itoa(len(l.value))
		}
		all = append(all, l)
	}
	return all
}

// find returns the acknowledged write whose value a read saw. It returns false if the read found no key, or a value
// that no acknowledged write produced, such as that of a write of unknown outcome.
func (v *versions) find(l keyRead) (version, bool) {
	if !l.present {
		return version{}, false
	}
	for _, seen := range v.all {
		if seen.present && seen.value == l.value {
			return seen, true
		}
	}
	return version{}, false
}

// after returns the key's first acknowledged write with a log index greater than index: the one that replaced the value
// at index. It returns false if there is none.
func (v *versions) after(index katakv.Index) (version, bool) {
	at, _ := slices.BinarySearchFunc(v.all, index, func(have version, index katakv.Index) int {
		return cmp.Compare(have.index, index+1)
	})
	if at == len(v.all) {
		return version{}, false
	}
	return v.all[at], true
}

// mayBeAbsent reports whether a delete can explain that the read l found no key, although the key had a value at log
// index from. The delete must have been sent before the read returned. It must either be acknowledged at that index or
// later, or be uncertain, since an uncertain write may take effect at any index.
func (v *versions) mayBeAbsent(from katakv.Index, l keyRead) bool {
	for _, have := range v.all {
		if have.index >= from && !have.present && have.Call <= l.Return {
			return true
		}
	}
	return slices.ContainsFunc(v.uncertain, func(op *Operation) bool {
		return op.deletes(l.key) && op.Call <= l.Return
	})
}
