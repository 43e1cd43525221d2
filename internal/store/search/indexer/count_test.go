package indexer_test

import (
	"errors"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/gather"
)

type atOnce struct{}

func (atOnce) Run(work func()) { work() }
func (atOnce) GoOn() bool      { return true }

// LangChain numbers new keys from num_docs, so a low count during a build would make it overwrite documents.
func TestInfoCountsKeysDuringBackfill(t *testing.T) {
	n := newNode(t, 1, little)
	n.fill(0, 1000)
	n.do(0, "SET a:string 1")
	n.do(0, "HSET b:other n 1")
	n.do(1, "HSET a:elsewhere n 1")
	ix := n.create(0, numbers)
	info, err := search.Parse([][]byte{[]byte("ft.info"), nil}, ix, 1, always)
	n.must(err)
	run := func() error {
		g := gather.Gather{Index: ix, Request: info, Timeout: time.Hour}
		for {
			operations, err := g.Next(&placement.Map{Shards: []placement.Shard{{Slots: new(slot.All)}}}, 0)
			if operations == nil {
				return err
			}
			request, _ := internode.SearchOf(&operations[0])
			_, err = g.Receive([]command.Reply{gather.Answer(&gather.Task{Search: request, Shard: 1}, ix, n.Indexer, atOnce{})})
			n.must(err)
		}
	}
	if _, building := errors.AsType[*gather.Building](run()); !building {
		t.Fatal("the backfill has ended too early")
	}
	n.do(0, "HSET a:new n 1")
	info.Info().Building = true
	n.must(run())
	if got := info.Reply(2).Array[9].Int; got != 1001 {
		t.Errorf("got num_docs %d, want 1001", got)
	}
}
