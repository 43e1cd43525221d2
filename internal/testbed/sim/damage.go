package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// damagedState changes a record of one replica without the replica noticing, like a flipped bit that no checksum of the
// disk covers. Only an audit can find it. Only plans of their own have it, because healing takes a controller and few
// other faults.
const damagedState = "damaged-state"

var stateFaults = []faultKind{{damagedState, 5 * time.Second, func(s *strike) { s.damageState() }}}

// damagedRecord is a record that was changed, with its key and values as they are in the engine.
type damagedRecord struct {
	shard               katakv.ShardID
	slot                katakv.Slot
	key, sound, damaged []byte
}

// damageState writes a record that no client uses, and damages it on one node a little later. It damages each shard at
// most once, so that a majority of its replicas stays sound.
func (s *strike) damageState() {
	c, n := s.Cluster, s.victim()
	if !n.up {
		return
	}
	shards := slices.DeleteFunc(slices.Clone(n.savedMap.Shards), func(shard placement.Shard) bool {
		_, here := shard.ReplicaOn(n.id)
		return !here || shard.Slots == nil || c.isDamaged(shard.ID) || c.damagePending[shard.ID]
	})
	led := slices.DeleteFunc(slices.Clone(shards), func(shard placement.Shard) bool {
		leader, _ := n.router.Leader(shard.ID)
		return leader != n.id
	})
	if len(led) > 0 && chance(s.rng, 0.7) {
		shards = led
	}
	if len(shards) == 0 {
		return
	}
	shard := &shards[s.rng.IntN(len(shards))]
	c.damagePending[shard.ID] = true
	key := []byte(shard.Slots.Key("damaged"))
	b := &router.Batch{Calls: []router.Call{{Operation: command.New("set", key, []byte("sound"))}}}
	n.Execute(b, func() {
		s.after(between(s.rng, 0, time.Second), kindFault, 0, func() { n.flipRecord(shard.ID, key) })
	})
}

// flipRecord flips a bit of a client's record, if the node has it.
func (n *Node) flipRecord(shard katakv.ShardID, key []byte) {
	c := n.cluster
	delete(c.damagePending, shard)
	ofShard := func(s core.Status) bool { return s.Shard == shard && !s.Installing }
	if !n.up || !slices.ContainsFunc(n.core.Status(), ofShard) {
		return
	}
	d := damagedRecord{shard: shard, slot: slot.Of(key)}
	c.fail(n.disk.engine.Scan(engine.Span{Start: []byte{'k'}, End: []byte{'l'}}, func(at, value []byte) bool {
		if bytes.HasSuffix(at, key) {
			d.key, d.sound, d.damaged = slices.Clone(at), slices.Clone(value), slices.Clone(value)
		}
		return d.key == nil
	}))
	if d.key == nil {
		return
	}
	d.damaged[len(d.damaged)-1] ^= 1
	batch := n.disk.engine.NewBatch()
	batch.Set(d.key, d.damaged)
	c.fail(n.disk.engine.Commit(batch))
	c.logf("a record of %v on %v is damaged", shard, n.id)
	c.damagedRecords = append(c.damagedRecords, d)
}

// isDamaged reports whether a replica of the shard has been damaged, or has inherited a damaged record in a split.
func (c *Cluster) isDamaged(shard katakv.ShardID) bool {
	return slices.ContainsFunc(c.damagedRecords, func(d damagedRecord) bool { return d.hasBeenIn(shard, c.newest()) })
}

// hasBeenIn reports whether the shard has held the record since it was damaged.
func (d *damagedRecord) hasBeenIn(shard katakv.ShardID, m *placement.Map) bool {
	holds := func(s placement.Shard) bool { return s.Slots != nil && s.Slots.Contains(d.slot) }
	for id := m.Shards[slices.IndexFunc(m.Shards, holds)].ID; id > d.shard; id = m.Shard(id).Parent {
		if id == shard {
			return true
		}
	}
	return shard == d.shard
}

// soundReader returns damaged records as they were before. So the checkers ignore planted differences, and find all
// others.
type soundReader struct {
	engine.Reader
	differences []damagedRecord
}

// Scan implements [engine.Reader].
func (r soundReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return r.Reader.Scan(span, func(key, value []byte) bool {
		for i := range r.differences {
			if d := &r.differences[i]; bytes.Equal(key, d.key) && bytes.Equal(value, d.damaged) {
				value = d.sound
			}
		}
		return visit(key, value)
	})
}

// checksum returns the checksum that a shard's state would have without planted damage.
func (c *Cluster) checksum(r engine.Reader, shard katakv.ShardID) (uint64, katakv.Index, error) {
	if len(c.damagedRecords) > 0 {
		r = soundReader{r, c.damagedRecords}
	}
	return snapshot.Checksum(r, shard)
}

// healTime is how long it may take to find and replace damaged replicas once the faults have ended: the first audit of
// a shard may fail, and two moves follow the next one.
const healTime = 60 * time.Second

// AwaitHealed simulates until no reachable replica is quarantined, or differs from another one by a damaged record.
func (c *Cluster) AwaitHealed(patience time.Duration) error {
	if len(c.damagedRecords) == 0 || !c.opts.Controlled { // without a controller there are no audits
		return nil
	}
	var damage error
	healed := func() bool {
		damage = c.unhealedDamage()
		return damage == nil
	}
	if err := c.RunUntil(patience, healed); err != nil {
		return err
	}
	return damage
}

// unhealedDamage returns an error that names damage that is left.
func (c *Cluster) unhealedDamage() error {
	for i := range c.newest().Shards {
		s := &c.newest().Shards[i]
		if s.Undecided || slices.ContainsFunc(s.Replicas, func(r placement.Replica) bool { return r.Quarantined }) {
			return fmt.Errorf("%v is not healed: %+v", s.ID, s)
		}
	}
	for i := range c.damagedRecords {
		d := &c.damagedRecords[i]
		damaged, sound := 0, 0
		for _, n := range c.nodes {
			if !n.reachable() {
				continue
			}
			switch value, err := n.disk.engine.Get(d.key); {
			case err != nil: // the node has no replica
			case bytes.Equal(value, d.damaged):
				damaged++
			default:
				sound++
			}
		}
		if damaged > 0 && sound > 0 {
			return fmt.Errorf("a damaged record of %v is on %d nodes still, and sound on %d", d.shard, damaged, sound)
		}
	}
	return nil
}

// checkNotQuarantined is called when a node answers from its state of a shard, by the map that it uses. Quarantined
// replicas must not answer.
func (w *witness) checkNotQuarantined(n *Node, by *placement.Map, shard katakv.ShardID) {
	if here, _ := by.Shard(shard).ReplicaOn(n.id); here.Quarantined {
		w.report(fmt.Errorf("%v answers for %v from a replica that is quarantined", n.id, shard))
	}
}

// auditKey identifies an audit.
type auditKey struct {
	shard katakv.ShardID
	index katakv.Index
}

// auditComputed records whether the state that an audit reads is damaged. A killed node may lose the damage with its
// unflushed writes, and be sound at the same index afterwards; the leader still accuses it, rightly. So one damaged
// checksum is enough.
func (w *witness) auditComputed(a *replica.Audit, sum uint64) {
	sound, _, err := w.cluster.checksum(a.View, a.Shard)
	w.report(err)
	key := auditKey{a.Shard, a.Index}
	if w.audits[key] == nil {
		w.audits[key] = make(map[katakv.ReplicaID]bool)
	}
	w.audits[key][a.Replica] = w.audits[key][a.Replica] || sum != sound
}

// auditDecided checks the verdict of an audit: as long as a majority of the replicas is sound, only damaged ones may be
// accused.
func (w *witness) auditDecided(v *replica.Verdict) {
	damaged, sound := w.audits[auditKey{v.Shard, v.Index}], 0
	for _, id := range v.Voters {
		if is, known := damaged[id]; known && !is {
			sound++
		}
	}
	accused := v.Undecided || slices.ContainsFunc(v.Differ, func(id katakv.ReplicaID) bool { return !damaged[id] })
	if accused && 2*sound > len(v.Voters) {
		w.report(fmt.Errorf("an audit of %v at %d finds %+v of %+v, where the damaged are %v",
			v.Shard, v.Index, v.Verdict, v.Sums, damaged))
	}
}
