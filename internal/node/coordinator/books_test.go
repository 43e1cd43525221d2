package coordinator_test

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// books has accounts, between which clients transfer money, and lists to which they append. Each is in a slot of its
// own.
type books struct {
	w               *world
	accounts, lists []string
	tokens          int
	working         int // clients that have not ended
	unknown         int // transactions of unknown outcome
	history         check.History
}

const (
	clients         = 6
	workOfClient    = 40
	clientTimeout   = 5 * time.Second
	longestThinking = 20 * time.Millisecond
)

func newBooks(w *world) *books {
	b := &books{w: w, working: clients}
	for i := range 4 {
		b.accounts = append(b.accounts, fmt.Sprintf("account:%d", i))
		b.lists = append(b.lists, fmt.Sprintf("list:%d", i))
	}
	for i := range clients {
		b.work(i+1, workOfClient)
	}
	return b
}

// work lets a client execute transactions, one after the other.
func (b *books) work(client, left int) {
	if left == 0 {
		b.working--
		return
	}
	next := func() { b.work(client, left-1) }
	b.w.after(time.Duration(b.w.rng.Int64N(int64(longestThinking))), func() {
		switch b.w.rng.IntN(6) {
		case 0:
			b.execute(&check.Operation{Client: client, Kind: check.MGet, Keys: b.accounts}, next)
		case 1, 2:
			from := b.w.rng.IntN(len(b.accounts))
			to := (from + 1 + b.w.rng.IntN(len(b.accounts)-1)) % len(b.accounts)
			amount := 1 + b.w.rng.Int64N(1<<40)
			b.execute(transaction(client, nil, []check.Operation{
				{Kind: check.IncrBy, Keys: b.accounts[from : from+1], Delta: -amount},
				{Kind: check.IncrBy, Keys: b.accounts[to : to+1], Delta: amount},
			}), next)
		case 3:
			b.watch(client, next)
		default:
			b.execute(transaction(client, nil, b.drawSteps()), next)
		}
	})
}

func transaction(client int, watched []check.Watched, steps []check.Operation) *check.Operation {
	op := &check.Operation{Client: client, Kind: check.Transaction, Multi: &check.Multi{Watched: watched, Steps: steps}}
	for i := range watched {
		op.Keys = append(op.Keys, watched[i].Key)
	}
	for i := range steps {
		op.Keys = append(op.Keys, steps[i].Keys...)
	}
	return op
}

// drawSteps returns reads of lists and appends to them.
func (b *books) drawSteps() []check.Operation {
	steps := make([]check.Operation, 1+b.w.rng.IntN(4))
	for i := range steps {
		at := b.w.rng.IntN(len(b.lists))
		steps[i] = check.Operation{Kind: check.Get, Keys: b.lists[at : at+1]}
		if b.w.rng.IntN(2) == 0 {
			b.tokens++
			steps[i].Kind, steps[i].Values = check.Append, []string{strconv.Itoa(b.tokens) + simcheck.TokenEnd}
		}
	}
	return steps
}

// watch reads two lists, and then executes a transaction if they have not changed.
func (b *books) watch(client int, done func()) {
	at := b.w.rng.IntN(len(b.lists) - 1)
	var watched []check.Watched
	for _, key := range b.lists[at : at+2] {
		value, revision, ok := b.w.slot(slot.Of([]byte(key))).read(key)
		if !ok {
			b.w.after(time.Millisecond, func() { b.watch(client, done) })
			return
		}
		watched = append(watched, check.Watched{
			Key: key, Value: value, Present: revision != 0, Revision: int64(revision),
		})
	}
	b.execute(transaction(client, watched, b.drawSteps()), done)
}

// execute executes an operation and records it. Some have a request id: their clients repeat them, through any node,
// until there is an answer.
func (b *books) execute(op *check.Operation, done func()) {
	op.Call = b.w.now
	var idempotent *command.Idempotent
	if op.Kind == check.Transaction && b.w.rng.IntN(2) == 0 {
		b.tokens++
		idempotent = &command.Idempotent{ID: strconv.AppendInt(nil, int64(b.tokens), 10), Retention: time.Minute}
	}
	b.attempt(op, idempotent, done)
}

func (b *books) attempt(op *check.Operation, idempotent *command.Idempotent, done func()) {
	t := &coordinator.Transaction{
		Idempotent: idempotent, RepeatUntil: b.w.now + clientTimeout, Deadline: b.w.now + clientTimeout, Commands: commands(op),
	}
	if op.Kind == check.Transaction {
		for _, w := range op.Multi.Watched {
			t.Watched = append(t.Watched, txn.WatchedIn{
				Watched: txn.Watched{Key: []byte(w.Key), Revision: katakv.Revision(w.Revision)},
			})
		}
	}
	answered := false
	finish := func(known bool) {
		if answered {
			return
		}
		answered = true
		if !known || t.Err != nil && (t.Err.Code.Outcome() == katakv.OutcomeUnknown || idempotent != nil) {
			if idempotent != nil {
				b.attempt(op, idempotent, done)
				return
			}
			op.Outcome, op.Return = katakv.OutcomeUnknown, check.Never
			if op.Kind == check.MGet { // a read without an answer
				op.Outcome, op.Return = katakv.OutcomeNotApplied, b.w.now
			}
			b.unknown++
		} else {
			op.Return, op.Outcome = b.w.now, katakv.OutcomeApplied
			if t.Err != nil {
				op.Outcome = katakv.OutcomeNotApplied
			}
			op.Reply = replyOf(op, t)
		}
		b.history = append(b.history, *op)
		done()
	}
	b.w.after(clientTimeout+time.Second, func() { finish(false) }) // the node may have crashed
	b.w.start(b.w.nodes[b.w.rng.IntN(len(b.w.nodes))], t, func() { finish(true) })
}

func commands(op *check.Operation) []command.Operation {
	steps := []check.Operation{*op}
	if op.Kind == check.Transaction {
		steps = op.Multi.Steps
	}
	all := make([]command.Operation, len(steps))
	for i := range steps {
		var args [][]byte
		for _, arg := range steps[i].Arguments() {
			args = append(args, []byte(arg))
		}
		all[i] = command.New(strings.ToLower(steps[i].Kind.String()), args...)
	}
	return all
}

func replyOf(op *check.Operation, t *coordinator.Transaction) check.Reply {
	if t.Replies == nil {
		return check.Reply{} // a watched key has changed
	}
	if op.Kind == check.MGet {
		return convert(&t.Replies[0])
	}
	return convert(&command.Reply{Kind: command.ReplyArray, Array: t.Replies})
}

func convert(r *command.Reply) check.Reply {
	switch r.Kind {
	case command.ReplyInt:
		return check.Reply{Kind: check.Int, Int: r.Int}
	case command.ReplyArray:
		out := check.Reply{Kind: check.Array}
		for i := range r.Array {
			out.Array = append(out.Array, convert(&r.Array[i]))
		}
		return out
	}
	if len(r.Bulk) == 0 { // the model has no empty values
		return check.Reply{}
	}
	return check.Reply{Kind: check.Bulk, Bulk: string(r.Bulk)}
}

// readAll reads all keys at the end.
func (b *books) readAll() {
	for _, keys := range [][]string{b.accounts, b.lists} {
		b.working++
		b.execute(&check.Operation{Client: clients + 1, Kind: check.MGet, Keys: keys}, func() { b.working-- })
	}
}
