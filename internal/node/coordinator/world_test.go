package coordinator_test

import (
	"container/heap"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// world runs coordinators and slots over simulated time. Messages and answers take long and get lost, coordinators
// crash, and other nodes finish what they find.
type world struct {
	rng    *rand.Rand
	now    time.Duration
	events events
	count  int
	slots  []*modelSlot // those in use
	nodes  []*node
	// faulty makes messages get lost and nodes crash.
	faulty bool
}

// node is a node with a coordinator.
type node struct {
	id    katakv.NodeID
	boot  katakv.BootID
	c     *coordinator.Coordinator
	calls map[*coordinator.Transaction]func() // to call when a transaction is done
}

type event struct {
	at    time.Duration
	order int
	run   func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].order < e[j].order
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

func newWorld(seed uint64, nodes int) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0))}
	for i := range nodes {
		n := &node{id: katakv.NodeID(i + 1)}
		w.nodes = append(w.nodes, n)
		w.restart(n)
		w.every(25*time.Millisecond, func() { w.drive(n, (*coordinator.Coordinator).Tick) })
	}
	w.every(100*time.Millisecond, w.finishOld)
	return w
}

func (w *world) after(d time.Duration, run func()) {
	w.count++
	heap.Push(&w.events, event{w.now + d, w.count, run})
}

func (w *world) every(d time.Duration, run func()) {
	w.after(d, func() { run(); w.every(d, run) })
}

// runUntil runs events until a condition holds, and reports whether it did in time.
func (w *world) runUntil(limit time.Duration, done func() bool) bool {
	for end := w.now + limit; !done(); {
		e := heap.Pop(&w.events).(event)
		if w.now = e.at; w.now > end {
			return false
		}
		e.run()
	}
	return true
}

// ownHome makes each slot a shard of its own.
func ownHome(s katakv.Slot) katakv.Slot { return s }

// restart crashes a node, and starts it again.
func (w *world) restart(n *node) {
	n.boot++
	n.c, n.calls = coordinator.New(n.boot, ownHome), make(map[*coordinator.Transaction]func())
}

// drive calls a coordinator and carries out the effects.
func (w *world) drive(n *node, f func(*coordinator.Coordinator)) {
	n.c.SetTime(w.now, w.now)
	f(n.c)
	for fx := n.c.Effects(); len(fx.Requests)+len(fx.Done) > 0; fx = n.c.Effects() {
		for _, r := range fx.Requests {
			w.carry(n, r)
		}
		for _, t := range fx.Done {
			n.calls[t]()
			delete(n.calls, t)
		}
	}
}

func (w *world) start(n *node, t *coordinator.Transaction, done func()) {
	n.calls[t] = done
	w.drive(n, func(c *coordinator.Coordinator) { c.Start(n.id, t) })
}

// carry sends the operations of a request to their slots, and returns the replies once all are there.
func (w *world) carry(n *node, r *coordinator.Request) {
	replies, left, c := make([]command.Reply, len(r.Operations)), len(r.Operations), n.c
	for i := range r.Operations {
		w.ask(&r.Operations[i], func(reply command.Reply) {
			replies[i] = reply
			if left--; left == 0 && n.c == c {
				w.drive(n, func(c *coordinator.Coordinator) { c.Answered(r, replies) })
			}
		})
	}
}

var (
	errLost    = katakv.Errorf(katakv.CodeUnknown, "lost")
	errRefused = katakv.Errorf(katakv.CodeClusterDown, "refused")
)

// slowest is how long a message travels at most, and patience how long a prepare waits for a lock.
const (
	slowest  = 1500 * time.Millisecond
	patience = 1500 * time.Millisecond
)

// delay returns how long a message travels.
func (w *world) delay() time.Duration {
	most := 3 * time.Millisecond
	if w.faulty && w.rng.IntN(20) == 0 {
		most = slowest
	}
	return time.Duration(w.rng.Int64N(int64(most)))
}

func (w *world) chance(oneIn int) bool { return w.faulty && w.rng.IntN(oneIn) == 0 }

// slot returns the model of a slot.
func (w *world) slot(number katakv.Slot) *modelSlot {
	for _, s := range w.slots {
		if s.number == number {
			return s
		}
	}
	w.slots = append(w.slots, newModelSlot(number))
	return w.slots[len(w.slots)-1]
}

// ask sends an operation to its slot. answer gets one reply.
func (w *world) ask(op *command.Operation, answer func(command.Reply)) {
	s := w.slot(op.Slot())
	if w.chance(50) {
		w.after(w.delay(), func() { answer(command.ErrorReply(errRefused)) })
		return
	}
	lost := w.chance(30)
	if lost { // it arrives all the same, perhaps after that
		w.after(w.delay(), func() { answer(command.ErrorReply(errLost)) })
	}
	reply := func(r command.Reply) {
		if !lost {
			w.after(w.delay(), func() { answer(r) })
		}
	}
	if id, _, step, err := txn.ParseStep(op.Args); op.Spec.Name == "transactionstep" && err == nil {
		w.after(w.delay(), func() {
			state := s.step(id, step)
			reply(state.Reply())
		})
		return
	}
	p, err := txn.ParseParticipant(op.Args)
	if err != nil {
		panic(err)
	}
	until := w.now + patience
	var try func()
	try = func() {
		switch got, ok := s.prepare(p); {
		case ok:
			reply(got.Reply())
		case w.now > until:
			reply(command.ErrorReply(errRefused))
		default:
			w.after(time.Millisecond, try)
		}
	}
	w.after(w.delay(), try)
}

// finishOld lets other nodes finish the transactions that have been unfinished for long.
func (w *world) finishOld() {
	for _, s := range w.slots {
		for _, p := range s.old(w.now) {
			w.drive(w.nodes[w.rng.IntN(len(w.nodes))], func(c *coordinator.Coordinator) {
				c.TakeOver(kv.Transaction{ID: p.Transaction, Primary: p.Primary, Slots: []katakv.Slot{p.Slot}})
			})
		}
	}
}

// settled reports whether no transaction is under way.
func (w *world) settled() bool {
	for _, n := range w.nodes {
		if n.c.Busy() {
			return false
		}
	}
	for _, s := range w.slots {
		if len(s.prepared) > 0 {
			return false
		}
	}
	return true
}
