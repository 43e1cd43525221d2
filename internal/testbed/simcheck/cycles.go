package simcheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/lab/check"
)

// graph has the dependencies between the transactions of a history.
type graph struct {
	from [][]dependency
}

// dependency says that one transaction comes before another.
type dependency struct {
	to   int
	kind dependencyKind
	key  string
}

type dependencyKind uint8

// The kinds of dependencies, as bits of a set.
const (
	writeWrite dependencyKind = 1 << iota
	writeRead
	readWrite
	realTime
	connectionOrder

	anyDependency = writeWrite | writeRead | readWrite | realTime | connectionOrder
)

var dependencyReasons = map[dependencyKind]string{
	writeWrite: "which appends to %q after that",
	writeRead:  "which reads its append to %q",
	readWrite:  "whose append to %q it does not see",
	realTime:   "which begins after it has returned",

	connectionOrder: "which follows it in its pipeline",
}

// anomalies are the kinds of cycles, worst first. singleReadWrite marks those with exactly one dependency of kind
// readWrite.
var anomalies = []struct {
	name            string
	allowed         dependencyKind
	singleReadWrite bool
}{
	{"G0", writeWrite, false},
	{"G1c", writeWrite | writeRead, false},
	{"G-single", writeWrite | writeRead, true},
	{"G2", writeWrite | writeRead | readWrite, false},
	{"G0 in real time", writeWrite | realTime, false},
	{"G1c in real time", writeWrite | writeRead | realTime, false},
	{"G-single in real time", writeWrite | writeRead | realTime, true},
	{"G2 in real time", writeWrite | writeRead | readWrite | realTime, false},
	{"connection order", anyDependency, false},
}

// add adds a dependency of another transaction on the given one.
func (g *graph) add(from int, d dependency) {
	if from == d.to {
		return
	}
	for len(g.from) <= max(from, d.to) {
		g.from = append(g.from, nil)
	}
	g.from[from] = append(g.from[from], d)
}

// findCycles reports the cycles of the worst kind that there is. ops are the transactions by node; further nodes are
// moments.
func (g *graph) findCycles(found *check.Findings, ops []*check.Operation) {
	whole := g.components(anyDependency)
	if len(whole) == 0 {
		return
	}
	for _, kind := range anomalies {
		var cycles [][]step
		if kind.singleReadWrite {
			cycles = g.cyclesWithOneRead(whole, kind.allowed)
		} else {
			for _, nodes := range g.components(kind.allowed) {
				cycles = append(cycles, g.path(nodes[0], nodes[0], kind.allowed))
			}
		}
		for _, cycle := range cycles {
			found.Add("%s: these have no order: %s", kind.name, describeCycle(cycle, ops))
		}
		if len(cycles) > 0 {
			return
		}
	}
}

// step is a dependency on a path, with the transaction from which it leads.
type step struct {
	from int
	dependency
}

// cyclesWithOneRead returns a cycle with exactly one dependency of kind readWrite for each component that has one.
func (g *graph) cyclesWithOneRead(components [][]int, allowed dependencyKind) (cycles [][]step) {
	for _, nodes := range components {
		cycle := g.cycleWithOneRead(nodes, allowed)
		if cycle != nil {
			cycles = append(cycles, cycle)
		}
	}
	return cycles
}

func (g *graph) cycleWithOneRead(nodes []int, allowed dependencyKind) []step {
	for _, node := range nodes {
		for _, d := range g.from[node] {
			if d.kind != readWrite {
				continue
			}
			if back := g.path(d.to, node, allowed); back != nil {
				return append([]step{{node, d}}, back...)
			}
		}
	}
	return nil
}

// path returns a shortest path with at least one step, nil if there is none.
func (g *graph) path(from, to int, allowed dependencyKind) []step {
	cameBy := map[int]step{}
	for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
		for _, d := range g.from[queue[0]] {
			if _, known := cameBy[d.to]; known || d.kind&allowed == 0 {
				continue
			}
			cameBy[d.to] = step{queue[0], d}
			if d.to != to {
				queue = append(queue, d.to)
				continue
			}
			path := []step{cameBy[to]}
			for path[len(path)-1].from != from {
				path = append(path, cameBy[path[len(path)-1].from])
			}
			slices.Reverse(path)
			return path
		}
	}
	return nil
}

// components returns the sets of more than one node in which each node can be reached from each other one, by
// dependencies of the allowed kinds (Tarjan, 1972).
func (g *graph) components(allowed dependencyKind) (all [][]int) {
	number, low := make([]int, len(g.from)), make([]int, len(g.from))
	var stack []int
	count := 0
	var visit func(node int)
	visit = func(node int) {
		count++
		number[node], low[node] = count, count
		stack = append(stack, node)
		for _, d := range g.from[node] {
			if d.kind&allowed == 0 {
				continue
			}
			if number[d.to] == 0 {
				visit(d.to)
			}
			low[node] = min(low[node], low[d.to])
		}
		if low[node] < number[node] {
			return
		}
		first := len(stack) - 1
		for stack[first] != node {
			first--
		}
		nodes := slices.Clone(stack[first:])
		stack = stack[:first]
		for _, done := range nodes {
			low[done] = len(g.from) + 1 // it belongs to no other component
		}
		if len(nodes) > 1 {
			all = append(all, nodes)
		}
	}
	for node := range g.from {
		if number[node] == 0 {
			visit(node)
		}
	}
	return all
}

// describeCycle returns the transactions of a cycle, each with the reason why it comes before the next one.
func describeCycle(cycle []step, ops []*check.Operation) string {
	var text strings.Builder
	for _, s := range cycle {
		if s.from >= len(ops) { // a moment
			continue
		}
		reason := dependencyReasons[s.kind]
		if s.key != "" {
			reason = fmt.Sprintf(reason, s.key)
		}
		fmt.Fprintf(&text, "\n\t%v; before the next one, %s", ops[s.from], reason)
	}
	return text.String()
}
