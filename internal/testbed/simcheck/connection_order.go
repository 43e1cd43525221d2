package simcheck

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// addConnectionOrder adds the dependencies between the commands of each pipeline. Whoever sees the effect of a command
// must also see the effects of those before it. So a write that took effect proves that all earlier writes did, and
// only reads may overtake a write whose outcome is unknown.
func (a *appends) addConnectionOrder(h check.History) {
	nodes := make(map[*check.Operation]int, len(a.ops))
	for node, op := range a.ops {
		nodes[op] = node
	}
	for _, pipeline := range pipelinesOf(h) {
		for at, later := range pipeline {
			to, relevant := nodes[later]
			if !relevant {
				continue
			}
			wrote := hasAppend(later) && a.known[to]
			for _, earlier := range pipeline[:at] {
				from, relevant := nodes[earlier]
				switch {
				case earlier.Position == later.Position:
				case wrote && hasAppend(earlier) && earlier.Outcome == katakv.OutcomeNotApplied:
					a.found.Add("a write overtook a refused one of its pipeline: %v; %v", later, earlier)
				case relevant && (earlier.Outcome == katakv.OutcomeApplied || wrote && hasAppend(earlier)):
					a.known[from] = true
					a.graph.add(from, dependency{to: to, kind: connectionOrder})
				}
			}
		}
	}
}

// pipelinesOf returns the operations that have a position, by pipeline and in the order in which they were sent.
func pipelinesOf(h check.History) [][]*check.Operation {
	type id struct {
		client int
		call   time.Duration
	}
	var all [][]*check.Operation
	at := make(map[id]int)
	for i := range h {
		op := &h[i]
		if op.Position == 0 {
			continue
		}
		pipeline := id{op.Client, op.Call}
		if _, known := at[pipeline]; !known {
			at[pipeline], all = len(all), append(all, nil)
		}
		all[at[pipeline]] = append(all[at[pipeline]], op)
	}
	for _, pipeline := range all {
		slices.SortFunc(pipeline, func(a, b *check.Operation) int { return cmp.Compare(a.Position, b.Position) })
	}
	return all
}

// hasAppend reports whether the operation, or one of its steps, is an Append.
func hasAppend(op *check.Operation) bool {
	for step := range stepsOf(op) {
		if step.Kind == check.Append {
			return true
		}
	}
	return false
}
