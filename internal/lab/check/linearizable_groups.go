package check

import (
	"cmp"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/katakv/katakv"
)

// group is a set of keys and the operations that connect them: the unit of the search.
type group struct {
	keys     []string // sorted
	initial  []value  // in the order of keys
	inputs   []*input // in the order of their calls
	definite int      // the number of inputs with a known outcome
	twins    int      // the number of kinds of twins; see input.twin

	// For a group of one key that is only appended to: the longest value that was read, the number of reads, and the
	// largest length in any reply.
	grows   bool
	longest string
	reads   int
	most    int64
}

// input is an operation, or the fragment of it that belongs to one group, prepared for the search.
type input struct {
	Operation
	home *group
	at   []int // the positions of Keys in home.keys
	// steps are those of a transaction, watched the positions of its watched keys.
	steps   []*input
	watched []int

	// replyUnknown means that any reply is accepted: the reply is unknown, or it covers more than this fragment.
	replyUnknown bool

	// Identical operations of unknown outcome are twins. twin identifies the set of twins. rank is the operation's
	// position in that set, in the order of their calls.
	twin, rank int
}

// unknown reports whether the operation may have happened at any time after its call, or never.
func (in *input) unknown() bool { return in.Return == Never }

// groupsOf partitions a history into groups of keys that can be checked for linearizability independently, which keeps
// each search small. Keys are in one group if multi-key operations connect them, directly or through other keys.
// initial has the values before the history. The groups are sorted by their first keys.
func groupsOf(h History, initial map[string]string) []*group {
	var fragments []*input
	union := newKeyUnion()
	for i := range h {
		h[i].MustBeWellFormed()
		if !h[i].IsRelevant() {
			continue
		}
		for _, fragment := range split(&h[i]) {
			fragments = append(fragments, fragment)
			union.add(fragment.Keys)
		}
	}
	byRoot := map[string]*group{}
	for _, fragment := range fragments {
		root := union.root(fragment.Keys[0])
		if byRoot[root] == nil {
			byRoot[root] = &group{}
		}
		fragment.home = byRoot[root]
		fragment.home.inputs = append(fragment.home.inputs, fragment)
	}
	groups := make([]*group, 0, len(byRoot))
	for _, g := range byRoot {
		g.finish(initial)
		groups = append(groups, g)
	}
	slices.SortFunc(groups, func(a, b *group) int { return strings.Compare(a.keys[0], b.keys[0]) })
	return groups
}

// finish prepares a group of keys for the linearizability search, once all its operations have been added. It sorts the
// operations, collects the keys and their initial values, and computes what the search needs to skip orders.
func (g *group) finish(initial map[string]string) {
	slices.SortStableFunc(g.inputs, func(a, b *input) int { return cmp.Compare(a.Call, b.Call) })
	for _, in := range g.inputs {
		g.keys = append(g.keys, in.Keys...)
	}
	slices.Sort(g.keys)
	g.keys = slices.Compact(g.keys)
	for _, key := range g.keys {
		text, present := initial[key]
		g.initial = append(g.initial, value{text: text, present: present})
	}
	// This removes operations, so it must precede the steps that count and number them.
	g.dropUnseen()
	g.findGrowth()
	for _, in := range g.inputs {
		in.locate()
		if !in.unknown() {
			g.definite++
		}
	}
	g.findTwins()
}

// locate resolves the operation's keys to indexes into its group's sorted keys, so that the linearizability search
// needs no lookups by name. For a transaction it also resolves the keys of the steps and the watched keys.
func (in *input) locate() {
	for _, key := range in.Keys {
		in.at = append(in.at, in.home.position(key))
	}
	for _, step := range in.steps {
		step.home = in.home
		step.locate()
	}
	if in.Multi != nil {
		for i := range in.Multi.Watched {
			in.watched = append(in.watched, in.home.position(in.Multi.Watched[i].Key))
		}
	}
}

func (g *group) position(key string) int {
	at, _ := slices.BinarySearch(g.keys, key)
	return at
}

// history converts the group's operations to the input of the Porcupine linearizability checker. ClientId only selects
// the row in Porcupine's drawing. Each client has one row. An operation of unknown outcome gets a row of its own: it
// never returns, so it would cover everything that its client did later.
func (g *group) history() []porcupine.Operation {
	rows := map[int]int{}
	extra := 0
	for _, in := range g.inputs {
		if _, known := rows[in.Client]; !known && !in.unknown() {
			rows[in.Client] = len(rows)
		}
	}
	history := make([]porcupine.Operation, 0, len(g.inputs))
	for _, in := range g.inputs {
		row := rows[in.Client]
		if in.unknown() {
			row = len(rows) + extra
			extra++
		}
		history = append(history, porcupine.Operation{
			ClientId: row, Input: in, Call: int64(in.Call), Return: int64(in.Return),
		})
	}
	return history
}

// split divides a recorded operation into the fragments that the linearizability check treats as atomic: one for each
// hash tag among its keys, with its share of the values and of the reply. Keys with different tags may be in different
// shards. A transaction stays whole.
func split(op *Operation) []*input {
	unknown := op.Outcome == katakv.OutcomeUnknown
	if op.Kind == Transaction {
		return []*input{{Operation: *op, replyUnknown: unknown, steps: op.stepInputs()}}
	}
	if len(op.Keys) == 1 && op.Kind != MGet {
		return []*input{{Operation: *op, replyUnknown: unknown}}
	}
	// A reply of the wrong length cannot be divided. The fragments get an error reply instead, which fails the check.
	mangled := op.Reply.Kind == Array && len(op.Reply.Array) != len(op.Keys)
	var fragments []*input
	byTag := map[string]*input{}
	for i, key := range op.Keys {
		fragment := byTag[hashTag(key)]
		if fragment == nil {
			fragment = &input{Operation: *op, replyUnknown: unknown}
			fragment.Keys, fragment.Reply.Array = nil, nil
			if op.Kind == MSet {
				fragment.Values = nil
			}
			if mangled {
				fragment.Reply = Reply{Kind: ReplyError, Error: "an array of another length"}
			}
			byTag[hashTag(key)] = fragment
			fragments = append(fragments, fragment)
		}
		fragment.Keys = append(fragment.Keys, key)
		if op.Kind == MSet {
			fragment.Values = append(fragment.Values, op.Values[i])
		}
		if op.Reply.Kind == Array && !mangled {
			fragment.Reply.Array = append(fragment.Reply.Array, op.Reply.Array[i])
		}
	}
	if len(fragments) > 1 && (op.Kind == Del || op.Kind == Exists) && op.Reply.Kind == Int {
		return divideCount(op, fragments)
	}
	return fragments
}

// divideCount divides the reply of a multi-key DEL or EXISTS, a single count, among the fragments that are checked
// separately for linearizability. Each fragment's share is known only if the count is zero or the maximum. Otherwise a
// DEL stays, since it changes keys, but any reply is accepted. An EXISTS then proves nothing, and is dropped.
func divideCount(op *Operation, fragments []*input) []*input {
	most := op.maxCount()
	for _, fragment := range fragments {
		switch op.Reply.Int {
		case 0:
		case most:
			fragment.Reply.Int = fragment.maxCount()
		default:
			fragment.replyUnknown = true
		}
	}
	if op.Kind == Exists && fragments[0].replyUnknown {
		return nil
	}
	return fragments
}

// maxCount returns the reply to a DEL or EXISTS that finds all its keys.
func (op *Operation) maxCount() int64 {
	if op.Kind == Exists {
		return int64(len(op.Keys))
	}
	distinct := slices.Sorted(slices.Values(op.Keys))
	return int64(len(slices.Compact(distinct)))
}

// hashTag returns the part of a key that determines its slot in Redis Cluster: the text between the first '{' and the
// next '}', unless that is empty; otherwise the whole key.
func hashTag(key string) string {
	if _, rest, found := strings.Cut(key, "{"); found {
		if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
			return tag
		}
	}
	return key
}

// keyUnion joins keys that share an operation, directly or through others (union-find).
type keyUnion struct{ parent map[string]string }

func newKeyUnion() *keyUnion { return &keyUnion{map[string]string{}} }

func (t *keyUnion) root(key string) string {
	for t.parent[key] != key {
		t.parent[key] = t.parent[t.parent[key]]
		key = t.parent[key]
	}
	return key
}

// add merges the union-find sets of one operation's keys, so that the linearizability check searches them as one group.
func (t *keyUnion) add(keys []string) {
	for _, key := range keys {
		if _, known := t.parent[key]; !known {
			t.parent[key] = key
		}
		t.parent[t.root(key)] = t.root(keys[0])
	}
}
