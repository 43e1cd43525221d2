package node

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// TestLargeBatchIsNoStall: a disk that has been at a batch for five seconds stalls, unless the batch is so large that a busy
// one takes as long.
func TestLargeBatchIsNoStall(t *testing.T) {
	const busyFor = 5 * time.Second
	for _, tt := range []struct {
		valueBytes int
		stalled    bool
	}{{100, true}, {64 << 20, false}} {
		syncing, finish := make(chan struct{}), make(chan struct{})
		var on errorfs.Toggle
		on.Injector = errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData {
				syncing <- struct{}{}
				<-finish
			}
			return nil
		})
		log, _, err := raftlog.Open("log", raftlog.Options{FS: errorfs.Wrap(vfs.NewMem(), &on)})
		if err != nil {
			t.Fatal(err)
		}
		on.On()
		w := newLogWriter(log, func(int, uint64) {})
		w.put(0, &raftlog.Batch{Updates: []raftlog.Update{{Shard: 1, Replica: 2, Entries: []*raftpb.Entry{{
			Index: new(uint64(1)), Term: new(uint64(1)), Data: make([]byte, tt.valueBytes),
		}}}}}, 1)
		written := make(chan error)
		go func() { written <- w.write(w.durable) }()
		<-syncing
		w.began.Store(int64(clock.Monotonic() - busyFor))
		if got := w.stalled(reactor.StallLimit); got != tt.stalled {
			t.Errorf("with a batch of %d bytes: stalled %v, want %v", tt.valueBytes, got, tt.stalled)
		}
		on.Off()
		close(finish)
		for done := false; !done; {
			select {
			case <-syncing:
			case err := <-written:
				if done = true; err != nil {
					t.Error(err)
				}
			}
		}
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}
}

// TestHungTidyIsAStall hangs the sync that an idle log makes after its last append.
func TestHungTidyIsAStall(t *testing.T) {
	syncing, stop := make(chan struct{}), make(chan struct{})
	var hang errorfs.Toggle
	hang.Injector = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			hang.Off()
			close(syncing)
			<-stop
		}
		return nil
	})
	log, _, err := raftlog.Open("log", raftlog.Options{FS: errorfs.Wrap(vfs.NewMem(), &hang)})
	if err != nil {
		t.Fatal(err)
	}
	vote := &raftlog.Batch{Updates: []raftlog.Update{{Shard: 1, Replica: 2, HardState: &raftpb.HardState{Term: new(uint64(1))}}}}
	if err := log.Append([]*raftlog.Batch{vote}); err != nil {
		t.Fatal(err)
	}
	hang.On()
	w, ended := newLogWriter(log, func(int, uint64) {}), make(chan error)
	go func() { ended <- w.run(stop) }()
	<-syncing
	const exceeded = -time.Nanosecond
	if w.stalled(exceeded) {
		t.Error("the log counts as stalled although no batch waits")
	}
	if w.put(0, vote, 1); !w.stalled(exceeded) {
		t.Error("the log does not count as stalled although a batch waits")
	}
	close(stop)
	if err := errors.Join(<-ended, w.close()); err != nil || w.stalled(exceeded) {
		t.Errorf("after the sync: error %v, stalled %v", err, w.stalled(exceeded))
	}
}

// TestInlinePassDelaysNoOtherCore: cores that share a sync are woken, and a sole core's long pass leaves the log free.
func TestInlinePassDelaysNoOtherCore(t *testing.T) {
	log, _, err := raftlog.Open("log", raftlog.Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	woken, inline := make(chan uint64, 2), make(chan uint64)
	stop, ended := make(chan struct{}), make(chan error)
	w := newLogWriter(log, func(_ int, seq uint64) { woken <- seq })
	w.soleDurable = func(core int, seq uint64) {
		w.leave(core)
		defer w.resume()
		inline <- seq
		<-stop
	}
	expect := func(from <-chan uint64, want uint64) {
		t.Helper()
		if got := <-from; got != want {
			t.Fatalf("batch %d is durable, want %d", got, want)
		}
	}
	w.put(0, &raftlog.Batch{}, 1)
	w.put(1, &raftlog.Batch{}, 1)
	go func() { ended <- w.run(stop) }()
	expect(woken, 1)
	expect(woken, 1)
	w.put(0, &raftlog.Batch{}, 2)
	expect(inline, 2)
	for seq := uint64(2); seq < 100; seq++ {
		w.put(1, &raftlog.Batch{}, seq)
		expect(woken, seq)
	}
	close(stop)
	if err := errors.Join(<-ended, w.close()); err != nil {
		t.Fatal(err)
	}
}
