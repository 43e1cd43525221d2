package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// atomicCommands is a transaction whose keys may be in any slots and databases.
type atomicCommands struct {
	commands []command.Operation
	watched  []txn.WatchedIn
	// untraced leaves out the journey, so that the coordinator may merge the transaction with others.
	untraced bool
}

// batch returns the transaction as a batch of its own.
func (a *atomicCommands) batch(idempotent *command.Idempotent) *router.Batch {
	b := &router.Batch{Atomic: &router.Atomic{Watched: a.watched, Idempotent: idempotent}}
	if !a.untraced {
		b.Journey = journey.New()
	}
	for _, op := range a.commands {
		b.Calls = append(b.Calls, router.Call{Operation: op})
	}
	return b
}

const (
	// firstSpreadBookkeeper is the first client number of the ledger over several slots.
	firstSpreadBookkeeper = firstBookkeeper + 1000
	spreadLedgerShare     = 0.4
	// In a contended plan the clients pause for at most contendedThink, and some more only read by MGET.
	viewers        = 4
	contendedThink = 40 * time.Millisecond
	// scripters are further clients of a contended plan, which send scripts and pipelines.
	scripters = 3
	// otherDatabases is the share of keys that are in a database of their own shard, not in database 0.
	otherDatabases = 0.2
)

// newSpreadLedger starts the clients of a ledger whose keys are in several slots and databases, in a share of the
// plans, and in all that are [Workload.Contended].
func newSpreadLedger(c *Cluster, contended bool) *ledger {
	rng := newRand(c.opts.Seed, "ledger over slots")
	l := &ledger{load: load{cluster: c, crossShard: true}, databases: make(map[string]uint8)}
	if !c.runsLoad("spread-ledger", rng, spreadLedgerShare) && !contended {
		return l
	}
	if contended {
		l.think = contendedThink
		for i := range viewers {
			b := &bookkeeper{ledger: l, loadClient: newLoadClient(&l.load, firstSpreadBookkeeper+bookkeepers+i, 0)}
			b.repeat(b.view)
		}
		for i := range scripters {
			number := firstSpreadBookkeeper + bookkeepers + viewers + i
			b := &bookkeeper{ledger: l, loadClient: newLoadClient(&l.load, number, 0)}
			b.repeat(func() { pick(b.rng, b.useQueue, b.sendPipeline, b.failingScript)() })
		}
	}
	l.open("spread:", firstSpreadBookkeeper)
	l.debts = []string{"debt:0", "debt:1", "debt:2", "debt:3"}
	for _, key := range slices.Concat(l.accounts, l.lists) {
		if chance(rng, otherDatabases) {
			l.databases[key] = drawDatabase(rng)
		}
	}
	return l
}

// single reads one list or appends to it, without a transaction. It must not pass the lock of one.
func (b *bookkeeper) single() {
	step := b.drawSteps()[0]
	step.Client = b.number
	e := &request{op: b.ledger.command(&step), patience: maxPatience}
	if step.Kind == check.Get && b.rng.IntN(2) == 0 {
		e.read = drawConsistency(b.rng)
		step.Asked = e.read
	}
	e.done = func(a requestResult) {
		if step.Served = a.served; step.Kind.Writes() || a.outcome == katakv.OutcomeApplied {
			b.ledger.record(&step, &a)
		}
		b.next()
	}
	b.start(e, step.Kind.Writes())
}

// view reads keys of database 0 by an MGET, which locks nothing.
func (b *bookkeeper) view() {
	l := b.ledger
	keys := slices.DeleteFunc(slices.Clone(pick(b.rng, l.accounts, l.lists, l.debts)),
		func(key string) bool { return l.databases[key] != 0 })
	if len(keys) == 0 {
		b.next()
		return
	}
	e := &request{
		cluster: l.cluster, rng: b.rng, number: b.number, patience: maxPatience, crossShard: l.crossShard,
		op: commandOn("mget", keys...), read: katakv.Consistency{Replica: b.rng.IntN(3) == 0},
	}
	l.sendRead(e, keys, e.read, func(bool) { b.next() })
}

// moveDebt deletes all debts, and lets one account owe something to another one.
func (b *bookkeeper) moveDebt() {
	debts := b.ledger.debts
	order, amount := b.rng.Perm(len(debts)), 1+b.rng.Int64N(largestDelta)
	both := commandOn("mset", debts[order[0]], fmt.Sprint(-amount), debts[order[1]], fmt.Sprint(amount))
	b.start(&request{
		atomic:   &atomicCommands{commands: []command.Operation{commandOn("del", debts...), both}, untraced: true},
		patience: maxPatience, done: func(requestResult) { b.next() },
	}, true)
}
