package node

import (
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
)

func TestLongReadsWaitForQueuedAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100
		queued := 2 * limit
		draining := func() []transport.PeerStats {
			queued -= 10
			return []transport.PeerStats{
				{Node: 2, Class: wire.ClassBulk, QueuedBytes: queued / 2},
				{Node: 3, Class: wire.ClassBulk, QueuedBytes: queued / 2},
				{Node: 3, Class: wire.ClassLog, QueuedBytes: 10 * limit},
			}
		}
		awaitDrained(draining, limit)
		if queued != limit {
			t.Errorf("the next read begins with %d queued bytes, want %d", queued, limit)
		}
		queued = 1 << 30
		awaitDrained(draining, limit)
		if queued <= limit {
			t.Error("a peer that hangs holds up the reads without end")
		}
	})
}
