package coordinator

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// MSETNX depends on keys of several slots: none of them sets anything if another one has its key. So the coordinator
// replaces it by an MSET that watches the keys as absent ones.

// replaceMSetNX rewrites a transaction that is a single MSETNX as an MSET that watches all its keys as absent. MSETNX
// cannot be divided among shards, because a key on one shard must prevent the writes on all others. A failed watch has
// exactly that effect. restoreMSetNX converts the result back.
func (t *Transaction) replaceMSetNX() {
	if len(t.Commands) != 1 || len(t.Watched) > 0 || t.Commands[0].Spec.FullName() != "msetnx" {
		return
	}
	op := t.Commands[0]
	if op.CheckOptions() != nil {
		return
	}
	for i := range op.NumKeys() {
		t.Watched = append(t.Watched, txn.WatchedIn{DB: op.DB, Watched: txn.Watched{Key: op.Key(i)}})
	}
	mset := command.New("mset", op.Args[1:]...)
	mset.DB = op.DB
	t.Commands, t.setsAbsent = []command.Operation{mset}, true
}

// restoreMSetNX turns the result of the MSET into that of the MSETNX.
func (t *Transaction) restoreMSetNX() {
	switch {
	case t.Changed:
		t.Changed, t.Replies = false, []command.Reply{command.IntReply(0)}
	case t.Err == nil:
		t.Replies = []command.Reply{command.IntReply(1)}
	}
}
