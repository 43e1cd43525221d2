package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// String returns the result and all operations of the group in the order of their calls, one in each line.
func (g GroupVerdict) String() string {
	var text strings.Builder
	text.WriteString(g.headline())
	for _, in := range g.group.inputs {
		fmt.Fprintf(&text, "\n  %v", in)
	}
	return text.String()
}

// TimedOutMessage describes the result [TimedOut] in errors.
const TimedOutMessage = "the search ran out of time"

func (g GroupVerdict) headline() string {
	shown := g.Keys[:min(8, len(g.Keys))]
	result := [...]string{"linearizable", "not linearizable", TimedOutMessage}[g.Result]
	return fmt.Sprintf("keys %q: %s (%d operations, %d of unknown outcome)", shown, result, g.Operations, g.Indefinite)
}

// explain describes, for an error message, why the history of a group of keys is not linearizable. It shows the last
// five operations of the longest legal order, the state after them, and the operations that cannot come next. After a
// timeout it returns only the headline.
func (g GroupVerdict) explain(timeout time.Duration) string {
	if g.Result != NotLinear {
		return g.headline()
	}
	order, s := g.longest(timeout)
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n  the longest order that fits has %d and ends with", g.headline(), len(order))
	for _, id := range order[max(0, len(order)-5):] {
		fmt.Fprintf(&text, "\n    %v", g.group.inputs[id])
	}
	fmt.Fprintf(&text, "\n  which leaves %v; none of these can be next:", s)
	for _, in := range g.stuck(order) {
		fmt.Fprintf(&text, "\n    %v", in)
	}
	return text.String()
}

// longest searches a non-linearizable group again, to explain the failure. It returns the longest legal order of
// operations, as indexes of the group's inputs, and the model's state after that order. Porcupine returns orders in
// random sequence, so the lexicographically least of the longest is chosen, which makes messages reproducible.
func (g GroupVerdict) longest(timeout time.Duration) ([]int, *state) {
	_, info := porcupine.CheckOperationsVerbose(model, g.group.history(), timeout)
	var best []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(best) || len(order) == len(best) && slices.Compare(order, best) < 0 {
			best = order
		}
	}
	s := g.group.start()
	for _, id := range best {
		_, next := s.step(g.group.inputs[id])
		s = next.(*state)
	}
	return best, s
}

// stuck returns up to ten operations at which the linearizability search got stuck after order, its longest legal
// order. They are the candidates for the next step: the remaining operations of known outcome that were called before
// any of them had returned. Real time forbids any other to come next.
func (g GroupVerdict) stuck(order []int) []*input {
	var rest []*input
	deadline := Never
	for id, in := range g.group.inputs {
		if !slices.Contains(order, id) && !in.unknown() {
			rest = append(rest, in)
			deadline = min(deadline, in.Return)
		}
	}
	rest = slices.DeleteFunc(rest, func(in *input) bool { return in.Call > deadline })
	return rest[:min(10, len(rest))]
}
