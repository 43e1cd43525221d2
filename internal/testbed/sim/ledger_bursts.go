package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const (
	firstBurstClient = firstBookkeeper + 2000
	burstsShare      = 0.1
	burstInterval    = time.Second
	// With these numbers most transactions of a burst are unrelated, and some conflict.
	burstClients, burstAccounts, burstLists = 24, 32, 96
)

// newBursts starts a ledger with many keys whose clients all send at the same time, so that coordinators form groups.
func newBursts(c *Cluster) *ledger {
	l := &ledger{load: load{cluster: c, crossShard: true}, databases: make(map[string]uint8)}
	if !c.runsLoad("bursts", newRand(c.opts.Seed, "bursts"), burstsShare) {
		return l
	}
	for i := range burstAccounts {
		l.accounts = append(l.accounts, fmt.Sprint("burst:account:", i))
	}
	for i := range burstLists {
		l.lists = append(l.lists, fmt.Sprint("burst:list:", i))
	}
	l.debts = []string{"burst:debt:0", "burst:debt:1", "burst:debt:2", "burst:debt:3"}
	for i := range burstClients {
		b := &bookkeeper{ledger: l, loadClient: newLoadClient(&l.load, firstBurstClient+i, 0), untraced: true}
		b.usesRequestIDs = i%8 == 0 // of these clients, only scripts join groups
		b.repeat(func() { c.after(burstInterval-c.queue.now%burstInterval, kindClient, uint64(b.number), b.burst) })
	}
	return l
}

func (b *bookkeeper) burst() {
	switch n := b.rng.IntN(20); {
	case n == 0:
		b.spoilGroup()
	case n < 10:
		pick(b.rng, b.transfer, b.transfer, b.watch, b.sendPipeline, b.single, b.moveDebt, b.view)()
	default:
		b.execute(b.drawSteps(), nil)
	}
}

// spoilGroup sends a transaction that a shard refuses, or whose watch fails. It must change no account, and the other
// members of its group must not get its result.
func (b *bookkeeper) spoilGroup() {
	own := fmt.Sprint("burst:spoiler:", b.number)
	t := &atomicCommands{commands: []command.Operation{commandOn("incr", pick(b.rng, b.ledger.accounts...))}}
	if t.untraced = true; b.rng.IntN(2) == 0 {
		t.watched = []txn.WatchedIn{{Watched: txn.Watched{Key: []byte(own), Revision: 1}}}
	} else {
		t.commands = append(t.commands, commandOn("sadd", own, "x"), commandOn("srandmember", own, "-1000000000"))
	}
	b.start(&request{atomic: t, patience: maxPatience, done: func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied && a.reply.Kind == command.ReplyArray {
			b.cluster.fail(fmt.Errorf("a transaction that must fail answers %+v", a.reply))
		}
		b.next()
	}}, true)
}
