package check

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// LinearizableOptions configure [Linearizable]. The zero value is ready to use.
type LinearizableOptions struct {
	// Initial are the values of keys that existed before the history.
	Initial map[string]string

	// Timeout limits the search through one group; 0 means DefaultSearchTimeout. In the worst case the search is
	// exponential.
	Timeout time.Duration

	// Workers is how many groups are searched in parallel; 0 means 1. It does not change the result.
	Workers int
}

// DefaultSearchTimeout is ample for a group of 3,000 operations, and short enough that a run with many groups ends.
const DefaultSearchTimeout = 20 * time.Second

// Result is the result of the search through one group.
type Result uint8

// The results. A search that timed out proves nothing, so it counts as a failure.
const (
	Linear Result = iota
	NotLinear
	TimedOut
)

// Verdict is the result of [Linearizable].
type Verdict struct {
	// Groups are all groups, in the order of their first keys.
	Groups []GroupVerdict

	// Operations counts the operations searched, and Indefinite those among them whose outcome is unknown. An operation
	// on several groups counts in each of them. Operations without information are not counted.
	Operations, Indefinite int

	timeout time.Duration
}

// GroupVerdict is the result for one group: keys that are connected by operations on several keys.
type GroupVerdict struct {
	Keys                   []string
	Result                 Result
	Operations, Indefinite int

	group *group
}

// Linearizable decides whether every operation of h can be assigned a moment between its call and its return at which
// it took effect, so that all replies are those of a Redis that executes one operation after another (Herlihy and Wing,
// 1990). Operations of unknown outcome may take effect at any moment after their call, or never; those not applied must
// have no effect.
//
// Linearizability is local: keys that no operation connects are checked separately. An operation on several keys
// connects those that share a hash tag. The recorder divides other operations by shard, and here they are divided by
// hash tag, so their atomicity is not checked.
//
// Writers of a key should use different values, or one write can hide the loss of another. The search is fast if a key
// has at most a few thousand operations and the last one is a read after all others: that settles the outcomes of
// unknown writes.
func Linearizable(h History, opts LinearizableOptions) Verdict {
	verdict := Verdict{timeout: opts.Timeout}
	if verdict.timeout <= 0 {
		verdict.timeout = DefaultSearchTimeout
	}
	for _, g := range groupsOf(h, opts.Initial) {
		found := GroupVerdict{Keys: g.keys, Operations: len(g.inputs), Indefinite: len(g.inputs) - g.definite, group: g}
		verdict.Operations += found.Operations
		verdict.Indefinite += found.Indefinite
		verdict.Groups = append(verdict.Groups, found)
	}
	verdict.search(opts.Workers)
	return verdict
}

// search runs the linearizability search for every group of keys, on up to workers goroutines, and stores each group's
// result. Groups share no keys, so they are independent. With one worker it starts no goroutine itself, and Porcupine
// only one at a time.
func (v *Verdict) search(workers int) {
	if workers <= 1 {
		for i := range v.Groups {
			v.Groups[i].search(v.timeout)
		}
		return
	}
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(workers, len(v.Groups)) {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(v.Groups)); i = next.Add(1) - 1 {
				v.Groups[i].search(v.timeout)
			}
		})
	}
	all.Wait()
}

// search lets the Porcupine checker look for a linearization of the operations on one group of keys, and records the
// result. The search can take exponential time; after timeout the result is TimedOut, which proves nothing.
func (g *GroupVerdict) search(timeout time.Duration) {
	switch porcupine.CheckOperationsTimeout(model, g.group.history(), timeout) {
	case porcupine.Ok:
		g.Result = Linear
	case porcupine.Illegal:
		g.Result = NotLinear
	default:
		g.Result = TimedOut
	}
}

// Offending returns the groups of keys that failed the check: their history is not linearizable, or the search timed
// out.
func (v Verdict) Offending() []GroupVerdict {
	var offending []GroupVerdict
	for _, g := range v.Groups {
		if g.Result != Linear {
			offending = append(offending, g)
		}
	}
	return offending
}

// Failed returns nil if the history of every group of keys is linearizable. Otherwise its error counts the groups that
// are not, or whose search timed out, and shows for the first few where the search got stuck.
func (v Verdict) Failed() error {
	offending := v.Offending()
	if len(offending) == 0 {
		return nil
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%d of %d groups are not linearizable (%d operations, %d of unknown outcome)",
		len(offending), len(v.Groups), v.Operations, v.Indefinite)
	for i, g := range offending {
		if i == maxShown {
			fmt.Fprintf(&text, "\n... and %d more", len(offending)-maxShown)
			break
		}
		fmt.Fprintf(&text, "\n%s", g.explain(v.timeout))
	}
	return errors.New(text.String())
}

// maxShown is how many groups are explained or drawn. The first one usually says enough.
const maxShown = 3

// WriteHTML writes Porcupine's visualization of the first few groups of keys that failed the linearizability check, as
// a self-contained page. It writes nothing if there are none.
func (v Verdict) WriteHTML(w io.Writer) error {
	offending := v.Offending()
	if len(offending) == 0 {
		return nil
	}
	var histories [][]porcupine.Operation
	for _, g := range offending[:min(maxShown, len(offending))] {
		histories = append(histories, g.group.history())
	}
	// The drawing needs the partial orders that only a verbose search records, so the search runs again. The groups are
	// already separate: Partition ignores its input and returns them.
	drawn := model
	drawn.Partition = func([]porcupine.Operation) [][]porcupine.Operation { return histories }
	_, info := porcupine.CheckOperationsVerbose(drawn, nil, v.timeout)
	return porcupine.Visualize(drawn, info, w)
}
