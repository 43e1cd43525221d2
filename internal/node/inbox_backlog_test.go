package node

import (
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/wire"
)

func TestHeldCoreDoesNotBlockItsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newInbox(func() bool { return false })
		b.Put(reactor.Event{Durable: 7})
		go func() {
			for range maxInboxBatches + 1 {
				b.Put(reactor.Event{Raft: &wire.RaftBatch{}})
			}
		}()
		synctest.Wait()
		b.dropRaftBacklog()
		synctest.Wait()
		b.dropRaftBacklog() // below the limit, nothing is dropped
		if events := b.close(); len(events) != 2 || events[0].Durable != 7 || events[1].Raft == nil {
			t.Errorf("%d events are left, want the sync and the batch that has waited", len(events))
		}
	})
}
