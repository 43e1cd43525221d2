package sim

import (
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// tasks runs blocking code of one life of a node as coroutines. A task runs only within an event, so the seed
// determines the order. It must not wait while it holds a lock.
type tasks struct {
	node    *Node
	all     []*task
	running *task
	// ended is set when the node has ended. Waits then return at once, so that tasks release their snapshots.
	ended bool
}

type task struct {
	resume  func() (struct{}, bool)
	suspend func(struct{}) bool
}

var errNodeEnded = katakv.Errorf(katakv.CodeUnknown, "the node has ended")

// start runs work as a task, after a delay.
func (ts *tasks) start(delay time.Duration, work func()) {
	ts.node.after(delay, kindTask, func() {
		t := &task{}
		t.resume, _ = iter.Pull(func(suspend func(struct{}) bool) { // every task runs to its end
			defer func() {
				if r := recover(); r != nil {
					ts.node.cluster.fail(fmt.Errorf("panic: %v\n%s", r, debug.Stack()))
				}
			}()
			t.suspend = suspend
			work()
		})
		ts.all = append(ts.all, t)
		ts.switchTo(t)
	})
}

func (ts *tasks) switchTo(t *task) {
	ts.running = t
	if _, waits := t.resume(); !waits {
		ts.all = slices.DeleteFunc(ts.all, func(other *task) bool { return other == t })
	}
	ts.running = nil
}

// wait suspends the running task until an event calls resume. It returns false if the node has ended.
func (ts *tasks) wait(begin func(resume func())) bool {
	if t := ts.running; !ts.ended {
		begin(func() { ts.switchTo(t) })
		t.suspend(struct{}{})
	}
	return !ts.ended
}

func (ts *tasks) sleep(d time.Duration) bool {
	return ts.wait(func(resume func()) { ts.node.after(d, kindTask, resume) })
}

// execute runs operations as one batch, and waits for their replies. client may be nil.
func (ts *tasks) execute(client router.Client, operations ...command.Operation) []router.Call {
	n, b := ts.node, &router.Batch{Client: client}
	for _, op := range operations {
		b.Calls = append(b.Calls, router.Call{Operation: op})
	}
	if len(operations) > 0 && !ts.wait(func(resume func()) { n.Execute(b, func() { n.after(0, kindTask, resume) }) }) {
		return slices.Repeat([]router.Call{{Reply: command.ErrorReply(errNodeEnded)}}, len(operations))
	}
	return b.Calls
}

// end lets all tasks return.
func (ts *tasks) end() {
	for ts.ended = true; len(ts.all) > 0; {
		ts.switchTo(ts.all[0])
	}
}
