package check

import (
	"hash/maphash"
	"slices"

	"github.com/anishathalye/porcupine"
)

// model is Redis for one group of keys, as Porcupine needs it.
//
// An operation of unknown outcome has no return, so it can always be placed at the very end. That is the same as never:
// there it is legal and changes nothing. Four rules keep the search from placing it earlier in vain. Take an order that
// explains the history with as few operations of unknown outcome as possible before the last definite one. In this
// order, each of these operations
//
//  1. changes something, or it could move to the end;
//  2. is not overwritten before something depended on it, or it could move to the end;
//  3. comes after all its twins that were called earlier, or it could change places with one of them.
//
// In any order, a key that is only appended to
//
//  4. begins with everything that was read of it before, and is not longer than later replies say.
//
// So orders that break a rule can be skipped: if any order explains the history, one that keeps the rules does.
var model = porcupine.Model{
	Init: func() any { return (*state)(nil) },
	Step: func(s, in, _ any) (bool, any) { return s.(*state).step(in.(*input)) },
	Equal: func(a, b any) bool {
		x, y := a.(*state), b.(*state)
		return x == y || x.hash == y.hash && slices.Equal(x.values, y.values)
	},
	Hash:              func(s any) uint64 { return s.(*state).hash },
	DescribeOperation: func(in, _ any) string { return in.(*input).String() },
	DescribeState:     func(s any) string { return s.(*state).String() },
}

// value is the value of a key.
type value struct {
	text    string
	present bool

	// unread marks a value written by an operation of unknown outcome that nothing has depended on yet (rule 2).
	unread bool
}

// state is the state of a group. States are immutable. The fields left, reads and taken follow from the set of
// operations that have happened. They are not compared, because Porcupine compares that set itself.
type state struct {
	home   *group
	values []value
	hash   uint64
	left   int   // definite operations that have not happened yet
	reads  int   // reads that have not happened yet, if the group only grows
	taken  []int // for each kind of twins, how many have happened
}

// seed differs between processes. That changes the positions of states in a hash table and nothing else.
var seed = maphash.MakeSeed()

func (g *group) start() *state {
	return &state{
		home: g, values: g.initial, hash: hashOf(g.initial), left: g.definite, reads: g.reads,
		taken: make([]int, g.twins),
	}
}

// step is the transition function of the linearizability model. It reports whether an operation can take effect next,
// and returns the state after it. The model's reply must match the recorded one. To keep the search small, step also
// rejects placements of an operation that cannot be needed, by the numbered rules of [model].
func (s *state) step(in *input) (bool, any) {
	if s == nil { // Porcupine asks for an initial state without naming the group
		s = in.home.start()
	}
	// After the last operation of known outcome, one of unknown outcome is legal: it counts as never applied.
	if in.unknown() && s.left == 0 {
		return true, s
	}
	// Identical operations of unknown outcome (twins) are interchangeable, so only the order of their calls is tried.
	if in.unknown() && s.taken[in.twin] != in.rank { // rule 3
		return false, s
	}
	if in.home.grows && in.Kind == Append && !in.home.canGrow(len(s.values[0].text), in.Values[0], s.reads) {
		return false, s // rule 4: the append contradicts a value or length that a reply shows
	}
	x := execution{input: in, values: s.values}
	reply := x.execute()
	// Besides a wrong reply, this rejects a write of unknown outcome that is overwritten unread (rule 2) or changes
	// nothing (rule 1). Such a write can be placed at the end instead.
	if !in.replyUnknown && !reply.equal(&in.Reply) || x.useless || in.unknown() && !x.changed {
		return false, s
	}
	next := &state{home: s.home, values: x.values, hash: s.hash, left: s.left, reads: s.reads, taken: s.taken}
	if in.Kind == Get {
		next.reads--
	}
	if x.copied {
		next.hash = hashOf(x.values)
	}
	if in.unknown() {
		next.taken = slices.Clone(s.taken)
		next.taken[in.twin]++
	} else {
		next.left--
	}
	return true, next
}

// hashOf hashes the values of a model state, so that the linearizability search can recognize states that it has
// visited. It includes both flags: an absent key differs from an empty one, and unread affects which steps are legal.
func hashOf(values []value) uint64 {
	var sum uint64
	for _, v := range values {
		sum = Mix(sum, maphash.String(seed, v.text))
		if v.present {
			sum++
		}
		if v.unread {
			sum += 2
		}
	}
	return sum
}
