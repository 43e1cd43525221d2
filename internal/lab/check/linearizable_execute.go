package check

import (
	"math"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
)

// execution is the execution of one operation on a state.
type execution struct {
	*input
	values  []value // shared with the previous state until copied
	copied  bool
	changed bool // a key has another value now
	useless bool // it overwrites an unread write of unknown outcome (rule 2 of model)
}

// read returns the value of the operation's i-th key and records that the operation depends on it.
func (x *execution) read(i int) value { return x.readAt(x.at[i]) }

// readAt returns the value of a key in the linearizability model; at is the key's position in its group. It clears the
// value's unread mark, since an operation now depends on it. The search skips orders that overwrite a write of unknown
// outcome while it is still unread (rule 2 of [model]).
func (x *execution) readAt(at int) value {
	held := x.values[at]
	if held.unread {
		held.unread = false
		x.put(at, held)
	}
	return held
}

// write sets or deletes the operation's i-th key in the linearizability model. It also records what the search needs to
// skip pointless orders (rules 1 and 2 of [model]): whether the value changed, and whether it overwrote a write of
// unknown outcome that no operation has read.
func (x *execution) write(i int, text string, present bool) {
	old := x.values[x.at[i]]
	x.useless = x.useless || old.unread
	x.changed = x.changed || old.text != text || old.present != present
	// Only single-key writes are marked unread. A multi-key write may be needed for one of its other keys.
	x.put(x.at[i], value{text: text, present: present, unread: x.unknown() && len(x.at) == 1})
}

// put stores the value of one key in the model's next state. It copies the values on the first change, because they are
// shared with the previous state, to which the search may backtrack.
func (x *execution) put(at int, v value) {
	if x.values[at] == v {
		return
	}
	if !x.copied {
		x.values, x.copied = slices.Clone(x.values), true
	}
	x.values[at] = v
}

// execute is the sequential model of Redis for the linearizability check: it applies the operation to the model's
// values, and returns the reply that Redis would give. The search compares that with the recorded reply.
func (x *execution) execute() Reply {
	switch x.Kind {
	case Get:
		return bulk(x.read(0))
	case MGet:
		reply := Reply{Kind: Array}
		for i := range x.Keys {
			reply.Array = append(reply.Array, bulk(x.read(i)))
		}
		return reply
	case Exists:
		return x.count(func(int) {})
	case Strlen:
		return Reply{Kind: Int, Int: int64(len(x.read(0).text))}
	case Set:
		return x.set()
	case SetNX:
		if x.read(0).present {
			return Reply{Kind: Int, Int: 0}
		}
		x.write(0, x.Values[0], true)
		return Reply{Kind: Int, Int: 1}
	case MSet:
		for i := range x.Keys {
			x.write(i, x.Values[i], true)
		}
		return Reply{Kind: OK}
	case Del:
		return x.del()
	case IncrBy:
		return x.incrBy()
	case CompareAndSet:
		if old := x.read(0); !old.present || old.text != x.Values[0] {
			return Reply{Kind: Int, Int: 0}
		}
		x.write(0, x.Values[1], true)
		return Reply{Kind: Int, Int: 1}
	case Transaction:
		return x.transaction()
	default:
		return x.append()
	}
}

// set executes SET with NX, XX and GET in the linearizability model, and returns the reply that Redis would give.
func (x *execution) set() Reply {
	// Nothing depends on the old value here, so it is not read: a read would keep the search from skipping orders in
	// which that value is overwritten unseen (rule 2 of model).
	if x.Options == 0 || x.Options == WithGet && x.replyUnknown {
		x.write(0, x.Values[0], true)
		return Reply{Kind: OK}
	}
	old := x.read(0)
	set := (x.Options&IfAbsent == 0 || !old.present) && (x.Options&IfPresent == 0 || old.present)
	if set {
		x.write(0, x.Values[0], true)
	}
	switch {
	case x.Options&WithGet != 0:
		return bulk(old)
	case !set:
		return Reply{Kind: Nil}
	default:
		return Reply{Kind: OK}
	}
}

// del executes DEL in the linearizability model, and returns the number of deleted keys. If any reply is accepted, it
// deletes the keys without reading them: nothing then depends on their old values, which lets the search skip more
// orders (rule 2 of [model]).
func (x *execution) del() Reply {
	if !x.replyUnknown {
		return x.count(func(i int) { x.write(i, "", false) })
	}
	for i := range x.Keys {
		x.write(i, "", false)
	}
	return Reply{}
}

// count returns the reply of EXISTS or DEL in the linearizability model: the number of the operation's keys that exist.
// It calls present for each of them before it reads the next, so that DEL counts a repeated key only once.
func (x *execution) count(present func(i int)) Reply {
	reply := Reply{Kind: Int}
	for i := range x.Keys {
		if x.read(i).present {
			reply.Int++
			present(i)
		}
	}
	return reply
}

// incrBy executes INCRBY in the linearizability model, and returns the reply that Redis would give. A missing key
// counts as 0. The reply is an error if the value is no integer or the sum overflows.
func (x *execution) incrBy() Reply {
	n := int64(0)
	if old := x.read(0); old.present {
		var err error
		n, err = strconv.ParseInt(old.text, 10, 64)
		if err != nil || strconv.FormatInt(n, 10) != old.text { // Redis accepts only the canonical form
			return Reply{Kind: ReplyError}
		}
	}
	if x.Delta > 0 && n > math.MaxInt64-x.Delta || x.Delta < 0 && n < math.MinInt64-x.Delta {
		return Reply{Kind: ReplyError}
	}
	x.write(0, strconv.FormatInt(n+x.Delta, 10), true)
	return Reply{Kind: Int, Int: n + x.Delta}
}

// append executes APPEND in the linearizability model, and returns the reply that Redis would give: the new length, or
// an error if the value would be too large.
func (x *execution) append() Reply {
	old := x.read(0)
	length := len(old.text) + len(x.Values[0])
	switch {
	case length > katakv.MaxValueBytes:
		return Reply{Kind: ReplyError}
	case !x.replyUnknown && int64(length) != x.Reply.Int:
		return Reply{Kind: Int, Int: int64(length)} // the search will reject this step: skip building the string
	}
	x.write(0, old.text+x.Values[0], true)
	return Reply{Kind: Int, Int: int64(length)}
}

func bulk(v value) Reply {
	if !v.present {
		return Reply{Kind: Nil}
	}
	return Reply{Kind: Bulk, Bulk: v.text}
}

// equal compares two replies, ignoring the texts of errors.
func (r *Reply) equal(other *Reply) bool {
	return r.Kind == other.Kind && r.Int == other.Int && r.Bulk == other.Bulk &&
		slices.EqualFunc(r.Array, other.Array, func(a, b Reply) bool { return a.equal(&b) })
}
