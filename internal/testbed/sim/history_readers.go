package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

const (
	// historyReaders is the number of readers. With two, the history is sometimes trimmed before one of them has read
	// it.
	historyReaders = 2
	// historyReadInterval is the mean time between two looks of a reader at a node.
	historyReadInterval = 200 * time.Millisecond
	// trimChance is the probability that a reader lets the history be trimmed up to where it has read.
	trimChance = 0.1
	// historyReadTime is how long a reader may take to read the rest in the end.
	historyReadTime = 10 * time.Second
)

// historyReader follows the history of changes of every shard, as an archive does, from whatever node it reaches: it
// takes a copy of a shard, and applies the changes behind it. What results must be the same as the shard's state.
type historyReader struct {
	cluster *Cluster
	rng     *rand.Rand
	engine  *engine.Memory
	replay  *kv.Replay
	next    map[katakv.ShardID]katakv.Index // where to continue; absent without a copy
}

// startHistoryReaders switches the histories on, and starts the readers.
func (c *Cluster) startHistoryReaders() {
	if !c.opts.History {
		return
	}
	c.trimmed = make(map[katakv.ShardID]katakv.Index)
	c.switchHistoryOn(newRand(c.opts.Seed, "history of changes"))
	for i := range historyReaders {
		r := &historyReader{
			cluster: c, rng: newRand(c.opts.Seed, fmt.Sprint("history reader ", i)), engine: engine.NewMemory(),
			next: make(map[katakv.ShardID]katakv.Index),
		}
		r.replay = kv.NewReplay(r.engine)
		c.historyReaders = append(c.historyReaders, r)
		r.step()
	}
}

// switchHistoryOn asks for an archive until the cluster map has one.
func (c *Cluster) switchHistoryOn(rng *rand.Rand) {
	c.after(between(rng, 0, 2*time.Second), kindHistory, 0, func() {
		if c.newest().Settings.Archive != "" {
			return
		}
		if n := c.anyNode(rng); n != nil {
			e := reactor.Propose(placement.Change{SetArchive: &placement.SetArchive{Archive: "/archive"}})
			n.Execute(&e.Batch, func() {})
		}
		c.switchHistoryOn(rng)
	})
}

func (r *historyReader) step() {
	c := r.cluster
	c.after(between(r.rng, 0, 2*historyReadInterval), kindHistory, 0, r.step)
	if n := c.anyNode(r.rng); n != nil {
		r.look(n)
	}
}

// look continues with all shards that a node has.
func (r *historyReader) look(n *Node) {
	c := r.cluster
	for _, s := range n.core.Status() {
		if s.Shard == katakv.MetaShard || s.Installing || n.replaced[s.Shard] || s.Applied == 0 {
			continue
		}
		c.fail(c.witness.commits.Committed(simcheck.Member{Shard: s.Shard, Replica: s.Replica}, s.Commit, s.Term))
		if err := r.read(n, s.Shard); err != nil {
			c.fail(fmt.Errorf("read the history of %v from %v: %w", s.Shard, n.id, err))
		}
		if next := r.next[s.Shard]; !c.auditsEnded && chance(r.rng, trimChance) {
			c.trimHistory(s.Shard, next)
		}
	}
}

// trimHistory tells all nodes that a history has been read.
func (c *Cluster) trimHistory(shard katakv.ShardID, next katakv.Index) {
	c.trimmed[shard] = max(c.trimmed[shard], next)
	for _, n := range c.nodes {
		if n.up {
			n.tellCore(func(state *core.Core) { state.HistoryRead(shard, next) })
		}
	}
}

// read continues with a shard at a node.
func (r *historyReader) read(n *Node, shard katakv.ShardID) error {
	view := n.disk.engine.NewSnapshot()
	err := r.readView(view, shard)
	return errors.Join(err, view.Close())
}

func (r *historyReader) readView(view engine.Snapshot, shard katakv.ShardID) error {
	from := r.next[shard]
	if from == 0 {
		return r.copy(view, shard)
	}
	maxBytes := 1 + r.rng.IntN(4<<10)
	if r.cluster.auditsEnded { // the rest
		maxBytes = 1 << 30
	}
	var got []simcheck.Change
	var failed error
	next, err := history.Read(view, shard, from, maxBytes, func(index katakv.Index, payload []byte) bool {
		got = append(got, simcheck.Change{Index: index, Hash: entryOf(&raftpb.Entry{Data: payload}).Hash})
		child, err := r.replay.Apply(shard, index, payload)
		if child != 0 {
			r.next[child] = index + 1
		}
		failed = err
		return err == nil
	})
	if errors.Is(err, history.ErrTrimmed) {
		// Leaders shorten histories to free disk space.
		if from >= r.cluster.trimmed[shard] && !r.cluster.wasNearlyFull {
			return fmt.Errorf("nobody has read index %d: %w", from, err)
		}
		r.cluster.logf("a reader begins again with %v: %v", shard, err)
		delete(r.next, shard)
		return r.replay.Drop(shard)
	}
	if err := errors.Join(r.cluster.witness.changes.Read(shard, from, next, got), failed, err); err != nil {
		return err
	}
	r.next[shard] = next
	return r.compare(view, shard)
}

// copy begins with a shard, unless this reader has some of its slots with another shard: that was not split yet when it
// was copied.
func (r *historyReader) copy(view engine.Snapshot, shard katakv.ShardID) error {
	stream, err := snapshot.NewCopyReader(view, shard)
	if err != nil {
		return err
	}
	stored, err := layout.ReadMeta(view, shard)
	if err != nil {
		return err
	}
	meta := stream.Meta()
	if !stored.History.On() || inventory.CheckFree(r.engine, shard, meta.Slots) != nil {
		return nil
	}
	err = r.replay.Install(shard, *meta.Slots, func(add func([]byte) error) error {
		for ended := false; !ended; {
			chunk, final, err := stream.Next(1 << 20)
			if err := errors.Join(err, add(chunk)); err != nil {
				return err
			}
			ended = final
		}
		return nil
	})
	r.next[shard] = meta.Applied + 1
	return err
}

// compare compares the copy with a replica that is at the same index.
func (r *historyReader) compare(view engine.Snapshot, shard katakv.ShardID) error {
	last := r.next[shard] - 1
	if meta, err := layout.ReadMeta(view, shard); err != nil || meta.Applied != last {
		return err
	}
	if err := errors.Join(r.replay.Advance(shard, last), r.replay.Commit()); err != nil {
		return err
	}
	want, err1 := snapshot.ContentDigest(view, shard)
	got, err2 := snapshot.ContentDigest(r.engine, shard)
	if err := errors.Join(err1, err2); err != nil || got != want {
		return fmt.Errorf("a copy with the changes up to index %d has %+v, the replica %+v: %w", last, got, want, err)
	}
	return nil
}

// awaitHistoryReaders simulates until the readers have read everything. Nobody may write meanwhile. But while a record
// that has expired is still there, its shard gets an entry each second, which tells only the time. So the readers look
// at all nodes again and again, instead of at one of them now and then.
func (c *Cluster) awaitHistoryReaders() error {
	behind, next := "", c.queue.now
	done := func() bool {
		if c.queue.now >= next {
			next = c.queue.now + compareInterval
			for _, n := range c.nodes {
				for _, r := range c.historyReaders {
					if n.reachable() && !n.paused && !n.stopping {
						r.look(n)
					}
				}
			}
		}
		behind = ""
		for shard, nodes := range c.positions() {
			for _, applied := range nodes {
				for _, r := range c.historyReaders {
					if shard != katakv.MetaShard && r.next[shard] != applied+1 {
						behind = fmt.Sprintf("%v is at index %d, and a reader of its history at %d",
							shard, applied, r.next[shard])
					}
				}
			}
		}
		return behind == ""
	}
	if len(c.historyReaders) == 0 || done() {
		return nil
	}
	if err := c.RunUntil(historyReadTime, done); err != nil || behind == "" {
		return err
	}
	return errors.New(behind)
}
