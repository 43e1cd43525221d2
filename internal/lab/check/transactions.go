package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
)

// stepInputs returns the commands of a MULTI transaction as inputs of the linearizability search, each with its element
// of EXEC's reply. If there is no complete reply, as after a timeout or a failed WATCH, their replies are marked as
// unknown.
func (op *Operation) stepInputs() []*input {
	stepInputs := make([]*input, len(op.Multi.Steps))
	for i := range stepInputs {
		in := &input{Operation: op.Multi.Steps[i], replyUnknown: true}
		if op.Outcome == katakv.OutcomeApplied && op.Reply.Kind == Array && len(op.Reply.Array) == len(stepInputs) {
			in.Reply, in.replyUnknown = op.Reply.Array[i], false
		}
		stepInputs[i] = in
	}
	return stepInputs
}

// transaction executes MULTI ... EXEC atomically in the linearizability model, and returns the reply that Redis would
// give. That is nil if a watched key no longer has its value, and an error if a step is one that every shard rejects;
// nothing changes in these cases. Otherwise each step runs on the results of those before it.
func (x *execution) transaction() Reply {
	for i, at := range x.watched {
		want := &x.Multi.Watched[i]
		if held := x.readAt(at); held.present != want.Present || held.text != want.Value {
			return Reply{Kind: Nil}
		}
	}
	if slices.ContainsFunc(x.steps, func(step *input) bool { return step.Kind == Refuse }) {
		return Reply{Kind: ReplyError}
	}
	reply := Reply{Kind: Array}
	for _, step := range x.steps {
		// Passing copied along lets all steps share one copy of the previous state's values.
		y := execution{input: step, values: x.values, copied: x.copied}
		reply.Array = append(reply.Array, y.execute())
		x.values, x.copied = y.values, y.copied
		x.changed, x.useless = x.changed || y.changed, x.useless || y.useless
	}
	return reply
}

// onKey calls f for every command (step) of a transaction that uses key, in order, with the key's position among the
// step's keys. f gets a copy of the step with its element of EXEC's reply, if that is known, so that checkers can treat
// it like a single operation.
func (op *Operation) onKey(key string, f func(step *Operation, at int)) {
	for i := range op.Multi.Steps {
		step := op.Multi.Steps[i]
		if op.Reply.Kind == Array && len(op.Reply.Array) == len(op.Multi.Steps) {
			step.Reply = op.Reply.Array[i]
		}
		for at := range step.Keys {
			if step.Keys[at] == key {
				f(&step, at)
			}
		}
	}
}

// valueAfterSteps returns the value of a transaction's i-th key after the transaction, and whether the transaction
// wrote the key. The last step that wrote the key determines the value. A reply that is no array means that the
// transaction was aborted, and wrote nothing.
func (op *Operation) valueAfterSteps(i int) (value string, present, wrote bool) {
	if op.Reply.Kind != Array {
		return "", false, false
	}
	op.onKey(op.Keys[i], func(step *Operation, at int) {
		if !step.Kind.Writes() {
			return
		}
		if v, there, done := step.valueAfter(at); done {
			value, present, wrote = v, there, true
		}
	})
	return value, present, wrote
}

// deletes reports whether the operation may delete a key.
func (op *Operation) deletes(key string) bool {
	found := op.Kind == Del
	if op.Kind == Transaction {
		op.onKey(key, func(step *Operation, _ int) { found = found || step.Kind == Del })
	}
	return found
}

// String returns the transaction on one line: `WATCH "k" "v" MULTI SET "k" "w"; GET "k"`.
func (m *Multi) String() string {
	var line strings.Builder
	for _, w := range m.Watched {
		fmt.Fprintf(&line, "WATCH %q %v ", w.Key, bulk(value{text: w.Value, present: w.Present}))
	}
	line.WriteString("MULTI")
	for i := range m.Steps {
		line.WriteString(strings.Repeat(";", min(i, 1)) + " " + m.Steps[i].describe())
	}
	return line.String()
}
