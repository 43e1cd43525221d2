package kv_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// recorded is a shard's log as its history keeps it: without entries that have no effect.
type recorded struct {
	t       *testing.T
	writer  *kv.Writer
	state   *kv.ShardState
	entries map[katakv.Index][]byte
}

// work applies n random entries.
func (r *recorded) work(rng *rand.Rand, n int) {
	r.t.Helper()
	e := kv.NewEvaluator(r.writer.Engine(), r.state)
	for range n {
		key := r.state.Meta().Slots.Key(fmt.Sprint(rng.IntN(40)))
		op := []command.Operation{
			set(key, fmt.Sprint(rng.Uint64())),
			do("set", key, string(make([]byte, 40_000)), "px", "1000"),
			do("del", key),
			do("hset", key+"h", fmt.Sprint(rng.IntN(500)), "v"),
			do("rpush", key+"l", "a", "b"),
			keyspace.FlushRange(*r.state.Meta().Slots, true),
		}[min(rng.IntN(51)/10, 5)]
		index, stamp := r.state.Meta().Applied+1, r.state.Meta().Time+int64(rng.IntN(200))
		if op.Spec.Target != command.TargetSlot && rng.IntN(4) == 0 {
			op = idempotent(fmt.Sprint("id", index), time.Minute, op)
		}
		data, _ := evaluate(r.t, e, index, stamp, op)
		r.apply(data)
	}
}

func (r *recorded) apply(data []byte) {
	r.t.Helper()
	if len(data) > 0 {
		r.entries[r.state.Meta().Applied+1] = data
	}
	applyEntry(r.t, r.writer, r.state, data)
}

// replayTo applies the recorded entries of a shard up to an index.
func (r *recorded) replayTo(replay *kv.Replay, last katakv.Index) (child katakv.ShardID) {
	r.t.Helper()
	for index := replay.Meta(r.state.Shard()).Applied; index <= last; index++ {
		if data := r.entries[index]; data != nil {
			made, err := replay.Apply(r.state.Shard(), index, data)
			if err != nil {
				r.t.Fatal(err)
			}
			child = max(child, made)
		}
	}
	if err := errors.Join(replay.Advance(r.state.Shard(), last), replay.Commit()); err != nil {
		r.t.Fatal(err)
	}
	return child
}

func stream(chunks [][]byte) func(add func([]byte) error) error {
	return func(add func([]byte) error) error {
		for _, chunk := range chunks {
			if err := add(chunk); err != nil {
				return err
			}
		}
		return nil
	}
}

func digest(t *testing.T, r engine.Reader, shard katakv.ShardID) snapshot.Digest {
	t.Helper()
	d, err := snapshot.ContentDigest(r, shard)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestReplay takes a copy of a shard, goes on writing, and splits the shard. The copy with the changes behind it must
// then be what the shard and its child are, although the replica that split had another id than the copy.
func TestReplay(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(7, 7))
			source, scratch := engine.NewMemory(), open()
			defer func() { _ = scratch.Close() }()
			w := kv.NewWriter(source)
			parent := &recorded{t, w, makeReplica(t, source, 1, every()), map[katakv.Index][]byte{}}
			parent.work(rng, 300)
			replay := kv.NewReplay(scratch)
			if err := replay.Install(1, slot.All, stream(chunks(t, source, 1000))); err != nil {
				t.Fatal(err)
			}
			parent.work(rng, 300)
			last := parent.state.Meta().Applied
			parent.replayTo(replay, last)
			if got, want := digest(t, scratch, 1), digest(t, source, 1); got != want {
				t.Errorf("before the split: got %+v, want %+v", got, want)
			}
			split := splitAt(8000, parent.state.Meta().Replica)
			split.Replicas[0], split.Replicas[1] = split.Replicas[1], split.Replicas[0]
			parent.apply(split.Entry(every()))
			child := &recorded{t, w, openState(t, source, 7), map[katakv.Index][]byte{}}
			parent.work(rng, 100)
			child.work(rng, 100)
			if made := parent.replayTo(replay, parent.state.Meta().Applied); made != 7 {
				t.Fatalf("the replay has split off %v", made)
			}
			child.replayTo(replay, child.state.Meta().Applied)
			for _, shard := range []katakv.ShardID{1, 7} {
				if got, want := digest(t, scratch, shard), digest(t, source, shard); got != want {
					t.Errorf("%v: got %+v, want %+v", shard, got, want)
				}
			}
			if err := replay.Drop(1); err != nil {
				t.Fatal(err)
			}
			if key, err := inventory.FirstKey(scratch, 1, &slot.Range{First: 0, Last: 7999}); key != nil || err != nil {
				t.Errorf("key %x is left (%v)", key, err)
			}
			if got, want := digest(t, scratch, 7), digest(t, source, 7); got != want {
				t.Errorf("after the parent has gone: got %+v, want %+v", got, want)
			}
		})
	}
}

// TestReplayWithAGap leaves out the split: what follows was made for other slots.
func TestReplayWithAGap(t *testing.T) {
	source := engine.NewMemory()
	w := kv.NewWriter(source)
	r := &recorded{t, w, makeReplica(t, source, 1, every()), map[katakv.Index][]byte{}}
	replay := kv.NewReplay(engine.NewMemory())
	if _, err := replay.Apply(1, 11, nil); err == nil {
		t.Error("a change without a copy was applied")
	}
	if err := replay.Install(1, slot.All, stream(chunks(t, source, 1000))); err != nil {
		t.Fatal(err)
	}
	r.apply(splitAt(8000, r.state.Meta().Replica).Entry(every()))
	data, _ := evaluate(t, kv.NewEvaluator(source, r.state), 12, 0, set(slot.Range{First: 0, Last: 1}.Key("a"), "1"))
	if _, err := replay.Apply(1, 12, data); err == nil {
		t.Error("a change behind a missing split was applied")
	}
}
