package sim

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Every third bookkeeper sends transactions that roll back, as HTTP and the Go client do. The others send those of
// MULTI, so both kinds meet in groups and merges. Every second of its transfers must fail.
const rollingBackEvery, spoiledEvery = 3, 2

// rollbacksShare of the plans have such bookkeepers in their ledgers.
const rollbacksShare = 0.5

func (b *bookkeeper) rollsBack() bool {
	c := b.cluster
	return b.number%rollingBackEvery == 0 && c.FeatureLevel() >= feature.Rollbacks &&
		c.runsLoad("rollbacks", newRand(c.opts.Seed, "rollbacks"), rollbacksShare)
}

// numbered returns the transaction with the ordinals that make it roll back.
func (a *atomicCommands) numbered() *atomicCommands {
	n := &atomicCommands{commands: slices.Clone(a.commands), watched: slices.Clone(a.watched), untraced: a.untraced}
	for i := range n.commands {
		n.commands[i].Ordinal = uint32(i + 1)
	}
	for i := range n.watched {
		n.watched[i].Ordinal = uint32(i + 1)
	}
	return n
}

// asWatch passes the result of a transaction that rolls back to ended, with nil for a failed condition as from EXEC.
func asWatch(ended func(requestResult)) func(requestResult) {
	return func(a requestResult) {
		if reason, ok := rollback.Of(a.reply.Err); ok && reason.Condition > 0 {
			a.reply = command.Reply{}
		}
		ended(a)
	}
}

// spoilTransfer debits an account in a transaction that fails on another one: at a condition, a command or a script.
// If the debit stayed, the total would be wrong.
func (b *bookkeeper) spoilTransfer(from, to string) {
	l := b.ledger
	debit, failing := commandOn("decr", from), commandOn("lset", to, "0", "x")
	want := rollback.Reason{Operation: 2}
	var conditions []txn.WatchedIn
	switch b.transfers / spoiledEvery % 3 {
	case 0:
		failing = commandOn("eval", "redis.call('incrby', KEYS[1], 5) return redis.error_reply('no')", "1", to)
	case 1:
		failing, want = commandOn("get", to), rollback.Reason{Condition: 1}
		never := txn.Watched{Key: []byte(to), Predicate: txn.Equal + "never"}
		conditions = []txn.WatchedIn{{DB: l.databases[to], Watched: never}}
	}
	debit.DB, failing.DB = l.databases[from], l.databases[to]
	t := &atomicCommands{commands: []command.Operation{debit, failing}, watched: conditions, untraced: b.untraced}
	b.sendCommands(t, true, func(a requestResult) {
		got, rolledBack := rollback.Of(a.reply.Err)
		got.Cause = nil
		isCommitted := a.outcome == katakv.OutcomeApplied && a.reply.Kind != command.ReplyError
		if isCommitted || rolledBack && got != want {
			b.cluster.fail(fmt.Errorf("a transaction that must fail at %+v answers %+v", want, a.reply))
		}
		b.next()
	})
}
