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

// versionsOf gathers the versions of every key of a history.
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

// valueAfter returns the value of the operation's i-th key after an acknowledged write, and whether the write changed
// the key.
func (op *Operation) valueAfter(i int) (value string, present, wrote bool) {
	switch op.Kind {
	case Set:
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

// keyReads returns the values in the reply to a read, by key.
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

// find returns the version that a read saw, if the value identifies it.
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

// after returns the first version after an index.
func (v *versions) after(index katakv.Index) (version, bool) {
	at, _ := slices.BinarySearchFunc(v.all, index, func(have version, index katakv.Index) int {
		return cmp.Compare(have.index, index+1)
	})
	if at == len(v.all) {
		return version{}, false
	}
	return v.all[at], true
}

// mayBeAbsent reports whether a key that had a value at an index may have been deleted at that index or later, before
// the reply to a read.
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
