package indexer_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// transact prepares and commits a participant that writes one hash.
func (n *node) transact(key string) {
	id := txn.ID{Node: 1, Number: uint64(n.shards[1].Meta().Applied)}
	write := command.New("hset", words("%s n 1", key)...)
	p := txn.Participant{Transaction: id, Slots: []katakv.Slot{0}, Commands: []command.Operation{write}}
	n.execute(p.Operation())
	n.execute(txn.StepOf(id, 0, txn.StepCommit))
}

func TestLastTransactionFollowsOnlyTransactionsOnDocuments(t *testing.T) {
	n := newNode(t, 1, plenty)
	ix := n.create(0, numbers)
	n.fill(0, 1)
	for _, c := range []struct {
		name   string
		change func()
		moves  bool
	}{
		{"a single write", func() { n.do(0, "HSET a:1 n 1") }, false},
		{"a transaction on other keys", func() { n.transact("b:1") }, false},
		{"a transaction on a document", func() { n.transact("a:2") }, true},
		{"a split", func() { n.split(n.shards[1]) }, true},
		{"a restart", func() { n.do(0, "HSET a:3 n 1"); n.flush(); n.crash(); n.Define([]*schema.Index{ix}) }, true},
	} {
		want, _, err := n.LastTransaction(1, ix)
		n.must(err)
		c.change()
		n.commit()
		if c.moves {
			want = n.shards[1].Meta().Applied
		}
		got, _, err := n.LastTransaction(1, ix)
		if err != nil || got != want {
			t.Errorf("after %s: got %d and %v, want %d", c.name, got, err, want)
		}
	}
}

// A commit between the snapshot and the indexing neither shows in the view nor makes it unavailable.
func TestViewIsThatOfItsCapture(t *testing.T) {
	for _, key := range []string{"a:late", "b:late"} {
		n := newNode(t, 1, plenty)
		ix := n.create(0, numbers)
		n.fill(0, 3)
		n.wantCount(ix, 3)
		write := func(katakv.Index) { n.transact(key); n.commit() }
		n.must(n.Read(1, ix, always, write, func(v *indexer.View, _ func() bool) error {
			if got := n.documents(v); len(got) != 3 {
				t.Errorf("after a write of %s: got %v", key, got)
			}
			return nil
		}))
		n.wantCount(ix, map[string]int{"a:late": 4, "b:late": 3}[key])
	}
}
