package sim

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const (
	// firstWatcher is the first client number of the watchers. Others use other ranges.
	firstWatcher  = 1 << 20
	watchingShare = 0.25
	watchers      = 2
)

// watcher is a client that watches an absent key, creates and deletes it, and then executes a transaction. That must
// abort, whichever leaders were lost and shards split in between.
type watcher struct {
	loadClient
	keys int
}

// newWatchers starts the clients in a share of the plans.
func newWatchers(c *Cluster) *load {
	rng, l := newRand(c.opts.Seed, "watchers"), &load{cluster: c, crossShard: true}
	if !c.runsLoad("watching", rng, watchingShare) {
		return l
	}
	for i := range watchers {
		w := &watcher{loadClient: newLoadClient(l, firstWatcher+i, uint8(i))}
		w.repeat(w.watch)
	}
	return l
}

func (w *watcher) watch() {
	w.keys++
	key := fmt.Appendf(nil, "watched %d %d", w.number, w.keys)
	w.step(txn.Watch([]txn.Watched{{Key: key}}), func(states *command.Reply) {
		seen := txn.WatchedAs(key, states.Array[0].Int)
		w.step(command.New("set", key, key), func(*command.Reply) {
			w.step(command.New("del", key), func(*command.Reply) { w.execute(seen) })
		})
	})
}

// step sends a command, and ends the action unless it succeeds.
func (w *watcher) step(op command.Operation, then func(*command.Reply)) {
	w.send(maxPatience, op, func(a requestResult) {
		if a.outcome != katakv.OutcomeApplied || a.reply.Kind == command.ReplyError || w.stopped {
			w.next()
			return
		}
		then(&a.reply)
	})
}

// execute sends a transaction that reads or writes, to the key's shard or through the coordinator.
func (w *watcher) execute(seen txn.Watched) {
	op := command.New(pick(w.rng, "get", "del"), seen.Key)
	op.DB = w.db
	ended := func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied && a.reply.Kind == command.ReplyArray {
			w.cluster.fail(fmt.Errorf("a transaction was executed although the watched key %q has existed", seen.Key))
		}
		w.next()
	}
	if w.rng.IntN(2) == 0 {
		t := txn.Transaction{DB: w.db, Watched: []txn.Watched{seen}, Commands: []command.Operation{op}}
		whole, _ := t.Operation()
		w.send(maxPatience, whole, ended)
		return
	}
	all := &atomicCommands{commands: []command.Operation{op}, watched: []txn.WatchedIn{{DB: w.db, Watched: seen}}}
	w.start(&request{atomic: all, patience: maxPatience, done: ended}, op.Writes())
}
