package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// ledger has accounts, between which several clients transfer money, and lists, to which they append. They do so by
// transactions and scripts on several keys at a time. [simcheck.Bank] and [simcheck.StrictlySerializable] judge it at
// the end.
type ledger struct {
	load
	db uint8
	// databases has the database of each key of a ledger whose keys are in several slots; nil: all are in one slot, in
	// db.
	databases map[string]uint8
	accounts  []string
	lists     []string
	// debts are further accounts in several slots, of which all but two are absent at any time.
	debts   []string
	tokens  int
	history check.History
}

const (
	// firstBookkeeper is the first client number of these clients. Others use other ranges.
	firstBookkeeper = 1 << 28
	ledgerShare     = 0.25
	bookkeepers     = 5
	accounts, lists = 4, 5
)

// newLedger starts the clients in a share of the plans.
func newLedger(c *Cluster) *ledger {
	rng := newRand(c.opts.Seed, "ledger")
	l := &ledger{load: load{cluster: c}, db: pick(rng, uint8(0), 1, 15)}
	if !c.runsLoad("ledger", rng, ledgerShare) {
		return l
	}
	tag := ""
	if l.db == 0 {
		tag = "{ledger}"
	}
	l.open(tag, firstBookkeeper)
	return l
}

// open names the keys, and starts the clients.
func (l *ledger) open(tag string, firstClient int) {
	for i := range accounts {
		l.accounts = append(l.accounts, fmt.Sprintf("%saccount:%d", tag, i))
	}
	for i := range lists {
		l.lists = append(l.lists, fmt.Sprintf("%slist:%d", tag, i))
	}
	for i := range bookkeepers {
		b := &bookkeeper{ledger: l, loadClient: newLoadClient(&l.load, firstClient+i, l.db)}
		b.repeat(b.act)
	}
}

// bookkeeper is a client of the ledger.
type bookkeeper struct {
	loadClient
	ledger *ledger
	// untraced is the [atomicCommands.untraced] of its transactions.
	untraced bool
	// transfers counts those that it has begun.
	transfers int
}

func (b *bookkeeper) act() {
	l := b.ledger
	if l.databases != nil && b.rng.IntN(2) == 0 {
		pick(b.rng, b.single, b.single, b.view, b.view, b.moveDebt, b.sendPipeline, b.useQueue, b.failingScript)()
		return
	}
	switch b.rng.IntN(10) {
	case 0:
		l.read(b.rng, l.lists, katakv.Consistency{}, func(bool) { b.next() })
	case 1, 2:
		level := katakv.Consistency{}
		if b.rng.IntN(3) > 0 {
			level = drawConsistency(b.rng)
		}
		l.read(b.rng, l.accounts, level, func(bool) { b.next() })
	case 3, 4, 5:
		b.transfer()
	case 6, 7:
		b.watch()
	default:
		b.execute(b.drawSteps(), nil)
	}
}

// read reads some keys together, and records what it got. done learns whether there was an answer.
func (l *ledger) read(rng *rand.Rand, keys []string, level katakv.Consistency, done func(bool)) {
	e := &request{
		cluster: l.cluster, rng: rng, number: firstBookkeeper, patience: maxPatience, crossShard: l.crossShard,
	}
	if l.databases != nil {
		level = katakv.Consistency{} // others do not read several shards together
		e.atomic = &atomicCommands{commands: l.commands("get", keys)}
	} else {
		e.op, e.read = commandOn("mget", keys...), level
		e.op.DB = l.db
	}
	l.sendRead(e, keys, level, done)
}

// commandOn returns a command with arguments.
func commandOn(name string, arguments ...string) command.Operation {
	args := make([][]byte, len(arguments))
	for i, arg := range arguments {
		args[i] = []byte(arg)
	}
	return command.New(name, args...)
}

// sendRead sends a request that reads keys together, and records what it got.
func (l *ledger) sendRead(e *request, keys []string, level katakv.Consistency, done func(bool)) {
	e.done = func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied {
			l.record(&check.Operation{
				Client: firstBookkeeper, Kind: check.MGet, Keys: keys, Asked: level, Served: a.served,
			}, &a)
		}
		done(a.outcome == katakv.OutcomeApplied)
	}
	e.run()
}

// record completes an operation by its result, and adds it to the history.
func (l *ledger) record(op *check.Operation, a *requestResult) {
	if *op = a.result().Complete(*op); op.Reply.Kind == check.ReplyError {
		l.cluster.fail(fmt.Errorf("the ledger answers: %v", op))
	}
	l.history = append(l.history, *op)
	if l.cluster.trace.hasLog() {
		l.cluster.logf("ledger: %v", op)
	}
}

// transfer moves money between two accounts, by a transaction or a script.
func (b *bookkeeper) transfer() {
	from, to, amount := workload.DrawTransfer(b.rng, len(b.ledger.accounts), largestDelta)
	b.transfers++
	if b.rollsBack() && b.transfers%spoiledEvery == 0 {
		b.spoilTransfer(b.ledger.accounts[from], b.ledger.accounts[to])
		return
	}
	b.execute([]check.Operation{
		{Kind: check.IncrBy, Keys: b.ledger.accounts[from : from+1], Delta: -amount},
		{Kind: check.IncrBy, Keys: b.ledger.accounts[to : to+1], Delta: amount},
	}, nil)
}

// drawSteps returns reads of lists and appends to them.
func (b *bookkeeper) drawSteps() []check.Operation {
	l := b.ledger
	steps := make([]check.Operation, 1+b.rng.IntN(maxSteps))
	for i := range steps {
		at := b.rng.IntN(len(l.lists))
		steps[i] = check.Operation{Kind: check.Get, Keys: l.lists[at : at+1]}
		if b.rng.IntN(2) == 0 {
			l.tokens++
			steps[i].Kind, steps[i].Values = check.Append, []string{strconv.Itoa(l.tokens) + simcheck.TokenEnd}
		}
	}
	return steps
}

// watch reads two lists, and then executes a transaction if they have not changed.
func (b *bookkeeper) watch() {
	l, at := b.ledger, b.rng.IntN(len(b.ledger.lists)-1)
	records := l.commands("kata|get", l.lists[at:at+2])
	b.sendTransaction(records, nil, func(a requestResult) {
		if a.outcome != katakv.OutcomeApplied || len(a.reply.Array) != len(records) {
			b.next()
			return
		}
		var watched []check.Watched
		for i := range a.reply.Array {
			record, found, err := kata.DecodeRecord(&a.reply.Array[i])
			if err != nil {
				l.cluster.fail(fmt.Errorf("a list of the ledger is answered %+v: %w", a.reply.Array[i], err))
			}
			watched = append(watched, check.Watched{
				Key: l.lists[at+i], Value: string(record.Value), Present: found, Revision: int64(record.Revision),
			})
		}
		b.execute(b.drawSteps(), watched)
	})
}

// transactionOf returns steps as one operation of the history.
func transactionOf(steps []check.Operation, watched []check.Watched) check.Operation {
	h := check.Operation{Kind: check.Transaction, Multi: &check.Multi{Watched: watched, Steps: steps}}
	for i := range watched {
		h.Keys = append(h.Keys, watched[i].Key)
	}
	for i := range steps {
		h.Keys = append(h.Keys, steps[i].Keys...)
	}
	return h
}

// execute executes steps as one transaction, or as a script if no keys are watched.
func (b *bookkeeper) execute(steps []check.Operation, watched []check.Watched) {
	h := transactionOf(steps, watched)
	h.Client = b.number
	ended := func(a requestResult) {
		b.ledger.record(&h, &a)
		b.next()
	}
	if b.ledger.databases == nil && len(watched) == 0 && b.rng.IntN(3) == 0 {
		b.send(maxPatience, ledgerScript(steps, len(steps), ""), ended)
		return
	}
	if b.ledger.databases != nil && len(watched) == 0 && b.rng.IntN(3) == 0 && b.ledger.inOneDatabase(steps) {
		b.start(&request{op: b.spreadScript(steps, ""), patience: maxPatience, done: ended}, true)
		return
	}
	commands := make([]command.Operation, len(steps))
	for i := range steps {
		commands[i] = b.ledger.command(&steps[i])
	}
	b.sendTransaction(commands, watched, ended)
}

// inOneDatabase reports whether a script can execute the steps.
func (l *ledger) inOneDatabase(steps []check.Operation) bool {
	return !slices.ContainsFunc(steps, func(s check.Operation) bool {
		return l.databases[s.Keys[0]] != l.databases[steps[0].Keys[0]]
	})
}

// sendTransaction sends a transaction, over several slots if the keys are there.
func (b *bookkeeper) sendTransaction(
	commands []command.Operation, watched []check.Watched, ended func(requestResult),
) {
	spread := &atomicCommands{commands: commands, untraced: b.untraced}
	for _, w := range watched {
		seen := txn.Watched{Key: []byte(w.Key), Revision: katakv.Revision(w.Revision)}
		spread.watched = append(spread.watched, txn.WatchedIn{DB: b.ledger.databases[w.Key], Watched: seen})
	}
	b.sendCommands(spread, b.rollsBack(), asWatch(ended))
}

// sendCommands sends a transaction as it is if the keys are in several slots, and otherwise as one operation.
func (b *bookkeeper) sendCommands(spread *atomicCommands, rollsBack bool, ended func(requestResult)) {
	t := txn.Transaction{DB: b.db, Commands: spread.commands, RollsBack: rollsBack}
	for _, w := range spread.watched {
		t.Watched = append(t.Watched, w.Watched)
	}
	op, _ := t.Operation()
	if b.ledger.databases == nil {
		b.send(maxPatience, op, ended)
		return
	}
	if rollsBack {
		spread = spread.numbered()
	}
	b.start(&request{atomic: spread, patience: maxPatience, done: ended}, op.Writes())
}

// commands returns a command on each key.
func (l *ledger) commands(name string, keys []string) []command.Operation {
	all := make([]command.Operation, len(keys))
	for i, key := range keys {
		all[i] = command.New(name, []byte(key))
		all[i].DB = l.databases[key]
	}
	return all
}

// command returns a step as a command. Unlike [toCommand], it takes the keys as they are.
func (l *ledger) command(step *check.Operation) command.Operation {
	var args [][]byte
	for _, arg := range step.Arguments() {
		args = append(args, []byte(arg))
	}
	op := command.New(strings.ToLower(step.Kind.String()), args...)
	op.DB = l.databases[step.Keys[0]]
	return op
}

// check reads everything once more, and checks the history.
func (l *ledger) check() error {
	if l.accounts == nil {
		return nil
	}
	rng := newRand(l.cluster.opts.Seed, "last look at the ledger")
	read := func(keys []string) finalRead {
		return func(done func(bool)) { l.read(rng, keys, katakv.Consistency{}, done) }
	}
	if err := l.cluster.awaitReads("the ledger", firstBookkeeper, read(l.accounts), read(l.lists)); err != nil {
		return err
	}
	err := errors.Join(simcheck.Bank(l.history, l.accounts, 0), simcheck.StrictlySerializable(l.history))
	if l.debts != nil {
		err = errors.Join(err, simcheck.Bank(l.history, l.debts, 0))
	}
	return err
}
