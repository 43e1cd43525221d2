package simcheck

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// StrictlySerializable checks that transactions, and single commands, took effect one after the other, each between its
// call and its return. It judges keys that were absent before the history and are changed by Append only, each time by
// another token. Tokens end with [TokenEnd] and have it nowhere else. Other keys are ignored, and so are reads below
// LevelStrong. The operations of a pipeline must take effect in the order of [check.Operation.Position].
//
// A read then shows all appends before it, in their order. From that follows which transaction must have come before
// which, and a cycle of such dependencies is a violation. So does Elle (Kingsbury and Alvaro,
// https://github.com/jepsen-io/elle), whose names for anomalies the messages use. Unlike [check.Linearizable], the time
// is nearly linear, whatever the number of keys, of concurrent clients and of unknown outcomes.
func StrictlySerializable(h check.History) error {
	a := appends{keys: make(map[string]*appendedKey)}
	a.chooseKeys(h)
	for i := range h {
		if op := &h[i]; op.IsRelevant() {
			a.addOperation(op)
		}
	}
	names := slices.Sorted(maps.Keys(a.keys))
	for _, name := range names {
		a.orderKey(name, a.keys[name])
	}
	a.addConnectionOrder(h)
	for _, name := range names {
		if a.found.Err() == nil { // otherwise the dependencies would be wrong
			a.addDependencies(name, a.keys[name])
		}
	}
	if a.found.Err() != nil {
		return a.found.Err()
	}
	a.addRealTime()
	a.graph.findCycles(&a.found, a.ops)
	return a.found.Err()
}

// TokenEnd ends each token that is appended to a key for [StrictlySerializable].
const TokenEnd = ";"

// appends is what is known of a history of appends.
type appends struct {
	keys  map[string]*appendedKey
	ops   []*check.Operation // the nodes of the graph
	known []bool             // by node: a reply or a read shows that the transaction took effect
	graph graph
	found check.Findings
}

// appendedKey is a key that is changed by appends only.
type appendedKey struct {
	tokens map[string]*token
	texts  []string    // the tokens in the order of the history
	reads  []readValue // what transactions saw before they changed the key themselves
	// longest is the longest value that was read.
	longest readValue
	// order has the appends in their order: first those that were read, then those of which only the reply tells the
	// place.
	order []*token
	read  int
	at    map[int]int // by the length of a value, how many appends it has
}

// token is one append.
type token struct {
	op   *check.Operation
	node int // its transaction; -1 if it was refused
	// end is the length of the value after the append, by the reply; zero if unknown.
	end int
	// last is set if the transaction does not append to the key again.
	last bool
	read bool
}

// readValue is the value that a transaction has read.
type readValue struct {
	node  int
	value string
}

// chooseKeys finds the keys to judge, and all tokens.
func (a *appends) chooseKeys(h check.History) {
	other := make(map[string]bool)
	for i := range h {
		h[i].MustBeWellFormed()
		latest := make(map[string]*token)
		for step := range stepsOf(&h[i]) {
			switch {
			case step.Kind == check.Append:
				key := a.keys[step.Keys[0]]
				if key == nil {
					key = &appendedKey{tokens: make(map[string]*token), longest: readValue{node: -1}}
					a.keys[step.Keys[0]] = key
				}
				text := step.Values[0]
				if strings.Index(text, TokenEnd) != len(text)-len(TokenEnd) || key.tokens[text] != nil {
					other[step.Keys[0]] = true
				}
				t := &token{op: &h[i], node: -1, last: true}
				if before := latest[step.Keys[0]]; before != nil {
					before.last = false
				}
				latest[step.Keys[0]], key.tokens[text], key.texts = t, t, append(key.texts, text)
			case step.Kind.Writes() && step.Kind != check.Refuse:
				for _, key := range step.Keys {
					other[key] = true
				}
			}
		}
	}
	maps.DeleteFunc(a.keys, func(key string, _ *appendedKey) bool { return other[key] })
}

// stepsOf returns the commands of a transaction with their replies, or the operation itself.
func stepsOf(op *check.Operation) func(yield func(*check.Operation) bool) {
	return func(yield func(*check.Operation) bool) {
		if op.Kind != check.Transaction {
			yield(op)
			return
		}
		for i := range op.Multi.Steps {
			step := op.Multi.Steps[i]
			step.Outcome, step.Reply = op.Outcome, check.Reply{}
			if i < len(op.Reply.Array) {
				step.Reply = op.Reply.Array[i]
			}
			if !yield(&step) {
				return
			}
		}
	}
}

// addOperation adds a transaction, and compares what it saw of each key with its own changes.
func (a *appends) addOperation(op *check.Operation) {
	if op.Kind == check.Transaction && op.Outcome == katakv.OutcomeApplied && op.Reply.Kind != check.Array {
		return // it was refused, or a watched key had changed
	}
	node := len(a.ops)
	a.ops, a.known = append(a.ops, op), append(a.known, op.Outcome == katakv.OutcomeApplied)
	length := make(map[string]int) // of the values, as far as the transaction knows them
	see := func(name string, value check.Reply) {
		key := a.keys[name]
		if key == nil || op.Outcome != katakv.OutcomeApplied || value.Kind == check.ReplyError {
			return
		}
		if known, ok := length[name]; !ok {
			key.reads = append(key.reads, readValue{node, value.Bulk})
		} else if known != len(value.Bulk) {
			a.found.Add("key %q changed between the steps of %v", name, op)
		}
		if length[name] = len(value.Bulk); len(value.Bulk) > len(key.longest.value) || key.longest.node < 0 {
			key.longest = readValue{node, value.Bulk}
		}
	}
	if op.Kind == check.Transaction {
		for _, w := range op.Multi.Watched {
			see(w.Key, check.Reply{Kind: check.Bulk, Bulk: w.Value})
		}
	}
	for step := range stepsOf(op) {
		switch step.Kind {
		case check.Get:
			see(step.Keys[0], step.Reply)
		case check.MGet:
			for i, value := range step.Reply.Array {
				see(step.Keys[i], value)
			}
		case check.Append:
			name := step.Keys[0]
			key := a.keys[name]
			if key == nil || step.Reply.Kind == check.ReplyError {
				continue
			}
			t := key.tokens[step.Values[0]]
			if t.node = node; step.Outcome != katakv.OutcomeApplied {
				continue
			}
			t.end = int(step.Reply.Int)
			if known, ok := length[name]; ok && known+len(step.Values[0]) != t.end {
				a.found.Add("key %q changed between the steps of %v", name, op)
			}
			length[name] = t.end
		}
	}
}

// orderKey finds the order of the appends to a key.
func (a *appends) orderKey(name string, key *appendedKey) {
	key.at = map[int]int{0: 0}
	length := 0
	for text := range strings.SplitAfterSeq(key.longest.value, TokenEnd) {
		if text == "" {
			continue
		}
		t, reader := key.tokens[text], a.ops[key.longest.node]
		length += len(text)
		switch {
		case t == nil:
			a.found.Add("key %q: nobody has appended %s: %v", name, check.Shorten(text), reader)
			return
		case t.node < 0:
			a.found.Add("G1a, key %q: refused, but read: %v; by %v", name, t.op, reader)
			return
		case t.read:
			a.found.Add("key %q: appended twice: %v; read by %v", name, t.op, reader)
			return
		case t.end != 0 && t.end != length:
			a.found.Add("key %q: not where its reply says: %v; by %v", name, t.op, reader)
			return
		}
		key.order, t.read, a.known[t.node] = append(key.order, t), true, true
		key.at[length] = len(key.order)
	}
	key.read = len(key.order)
	for _, text := range key.texts {
		t := key.tokens[text]
		switch {
		case t.end == 0 || t.read:
		case t.end <= length:
			a.found.Add("key %q: acknowledged, but lost: %v; %v", name, t.op, a.ops[key.longest.node])
			return
		default:
			key.order = append(key.order, t)
		}
	}
	slices.SortStableFunc(key.order[key.read:], func(a, b *token) int { return cmp.Compare(a.end, b.end) })
}

// addDependencies adds what follows from the order of a key's appends, and from what was read.
func (a *appends) addDependencies(name string, key *appendedKey) {
	for i := 1; i < len(key.order); i++ {
		a.graph.add(key.order[i-1].node, dependency{to: key.order[i].node, kind: writeWrite, key: name})
	}
	// Appends of unknown outcome that must have happened, as their transactions did, and that nobody has read.
	var unread []int
	for _, text := range key.texts {
		if t := key.tokens[text]; t.node >= 0 && t.end == 0 && !t.read && a.known[t.node] {
			unread = append(unread, t.node)
		}
	}
	for _, r := range key.reads {
		seen, complete := key.at[len(r.value)]
		if !complete || !strings.HasPrefix(key.longest.value, r.value) {
			a.found.Add("key %q: two reads contradict each other: %v; %v",
				name, a.ops[r.node], a.ops[key.longest.node])
			return
		}
		if seen > 0 && key.order[seen-1].node != r.node {
			last := key.order[seen-1]
			if !last.last {
				a.found.Add("G1b, key %q: read amid a transaction: %v; by %v", name, last.op, a.ops[r.node])
				return
			}
			a.graph.add(last.node, dependency{to: r.node, kind: writeRead, key: name})
		}
		if seen < len(key.order) {
			a.graph.add(r.node, dependency{to: key.order[seen].node, kind: readWrite, key: name})
		}
		for _, node := range unread {
			a.graph.add(r.node, dependency{to: node, kind: readWrite, key: name})
		}
	}
}

// addRealTime adds that transactions come after those that had returned before they were called. To save edges, there
// is a node for each return, from which a path leads to all later calls.
func (a *appends) addRealTime() {
	ended := make([]int, 0, len(a.ops))
	for i, op := range a.ops {
		if op.Return != check.Never {
			ended = append(ended, i)
		}
	}
	slices.SortStableFunc(ended, func(i, j int) int { return cmp.Compare(a.ops[i].Return, a.ops[j].Return) })
	first := len(a.ops)
	for i, node := range ended {
		a.graph.add(node, dependency{to: first + i, kind: realTime})
		if i > 0 {
			a.graph.add(first+i-1, dependency{to: first + i, kind: realTime})
		}
	}
	for node, op := range a.ops {
		before, _ := slices.BinarySearchFunc(ended, op.Call, func(i int, call time.Duration) int {
			return cmp.Compare(a.ops[i].Return, call)
		})
		if before > 0 {
			a.graph.add(first+before-1, dependency{to: node, kind: realTime})
		}
	}
}
