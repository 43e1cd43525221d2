package statetransfer

import (
	"log/slog"
	"testing"

	"github.com/katakv/katakv/internal/raft/wire"
)

// TestChunksWhileAStreamEnds lets chunks of a snapshot arrive while the connection that they came on goes down.
func TestChunksWhileAStreamEnds(t *testing.T) {
	r := NewReceiver(nil, nil, slog.New(slog.DiscardHandler))
	const from, rounds = 2, 20_000
	key := incomingKey{from: from, stream: 7}
	breaks, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for range breaks {
			r.PeerDown(from)
		}
	}()
	for range rounds {
		in := newIncoming(key)
		r.mu.Lock()
		r.mu.streams[key] = in
		r.mu.Unlock()
		breaks <- struct{}{}
		for sequence := uint32(1); sequence < snapshotWindow; sequence++ {
			r.Chunk(from, &wire.SnapshotChunk{Stream: key.stream, Sequence: sequence})
		}
		for taken := 0; ; taken++ { // as who stages them
			if _, err := r.next(in); err != nil {
				break
			}
			if taken == snapshotWindow {
				t.Fatal("took more chunks than were sent")
			}
		}
	}
	close(breaks)
	<-done
	if len(r.mu.streams) != 0 {
		t.Errorf("%d streams are left", len(r.mu.streams))
	}
}
