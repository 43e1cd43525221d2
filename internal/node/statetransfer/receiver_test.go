package statetransfer

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
)

const leader, shard, learner = 2, 1, 5

// testHost is a node with an empty replica. It keeps the last acknowledgement that it has sent.
type testHost struct {
	engine    *engine.Memory
	isRemoved atomic.Bool
	ack       atomic.Pointer[wire.SnapshotAck]
}

func (h *testHost) Topology() *router.Topology {
	s := placement.Shard{ID: shard, Slots: &slot.Range{Last: katakv.SlotCount - 1}}
	if !h.isRemoved.Load() {
		s.Replicas = []placement.Replica{{ID: learner, Node: 1}}
	}
	return &router.Topology{Self: 1, Map: &placement.Map{Shards: []placement.Shard{s}}}
}

func (h *testHost) Send(_ katakv.NodeID, m wire.Message) bool {
	h.ack.Store(m.(*wire.SnapshotAck))
	return true
}

func (h *testHost) Engine() engine.Engine                       { return h.engine }
func (h *testHost) ExpectSnapshot(katakv.ShardID, katakv.Index) {}

// receiveChunks sends chunks without data to a stream, and returns the answer to a query after them.
func receiveChunks(r *Receiver, stream uint64, sequences ...uint32) wire.SnapshotAck {
	for _, sequence := range sequences {
		c := &wire.SnapshotChunk{Stream: stream, Shard: shard, To: learner, Sequence: sequence}
		if sequence == 0 {
			c.Message = &raftpb.Message{Term: new(uint64(3))}
		}
		r.Chunk(leader, c)
	}
	synctest.Wait()
	r.Queried(leader, &wire.SnapshotQuery{Stream: stream})
	return *r.host.(*testHost).ack.Load()
}

func TestReceiverKeepsItsPosition(t *testing.T) {
	for name, test := range map[string]struct {
		removed bool
		silence time.Duration
		want    string // why the stream ends
	}{
		"as long as the sender tries": {false, snapshotTimeout, ""},
		"the sender is gone":          {false, incomingTimeout + removalInterval, "no chunk within"},
		"the move is cancelled":       {true, 2 * removalInterval, errReplicaRemoved.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &testHost{engine: engine.NewMemory()}
				r := NewReceiver(h, nil, slog.New(slog.DiscardHandler))
				defer r.Stop()
				if got := receiveChunks(r, 7, 0, 1, 0, 1, 3); !got.AnswersQuery || got.Wanted != 2 {
					t.Fatalf("after duplicates and a gap: got %+v, want chunk 2", got)
				}
				h.isRemoved.Store(test.removed)
				synctest.Sleep(test.silence)
				got := receiveChunks(r, 7, 2, 3)
				switch {
				case test.want == "" && got.Wanted != 4:
					t.Errorf("got %+v, want chunk 4", got)
				case test.want != "" && !strings.Contains(got.Error, test.want):
					t.Errorf("got %+v, want %q", got, test.want)
				}
				r.Stop()
				if err := h.engine.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestNewStreamReplacesAnInterruptedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewReceiver(&testHost{engine: engine.NewMemory()}, nil, slog.New(slog.DiscardHandler))
		defer r.Stop()
		for stream := range uint64(2 * maxIncoming) {
			if got := receiveChunks(r, stream, 0, 1); got.Wanted != 2 || len(r.mu.streams) != 1 {
				t.Fatalf("stream %d: got %+v, and %d are open", stream, got, len(r.mu.streams))
			}
		}
	})
}

// TestChunksWhileAStreamEnds lets chunks of a snapshot arrive while another goroutine ends their stream.
func TestChunksWhileAStreamEnds(t *testing.T) {
	r := NewReceiver(&testHost{}, nil, slog.New(slog.DiscardHandler))
	const rounds = 20_000
	key := incomingKey{from: leader, stream: 7}
	breaks, done := make(chan *incoming), make(chan struct{})
	go func() {
		defer close(done)
		for in := range breaks {
			r.finish(in, errors.New("aborted"))
		}
	}()
	for range rounds {
		in := newIncoming(key, &wire.SnapshotChunk{Shard: shard, To: learner})
		in.wanted = 1
		r.mu.Lock()
		r.mu.streams[key] = in
		r.mu.Unlock()
		breaks <- in
		for sequence := uint32(1); sequence < snapshotWindow; sequence++ {
			r.Chunk(leader, &wire.SnapshotChunk{Stream: key.stream, Sequence: sequence})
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
	if len(r.mu.streams) != 0 || len(r.mu.outcomes) != maxOutcomes {
		t.Errorf("%d streams and %d outcomes are left", len(r.mu.streams), len(r.mu.outcomes))
	}
}
