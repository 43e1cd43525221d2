package sim

import (
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// standbyShare is the share of plans with a standby, of those whose histories nobody trims.
	standbyShare = 0.3
	// standbyClient is the client number of its requests. Others use other ranges.
	standbyClient = 1 << 19
	// standbyPause is the longest time between two of its cuts, and brokenLink the share of lost messages.
	standbyPause = 2 * time.Second
	brokenLink   = 0.03
)

// simulatedStandby replicates the cluster during the safety phase, and is promoted at its end. Whenever it has applied
// a cut, it must have the records that the primary's leaders had then, and a balanced ledger.
//
// The calls of package standby block, so it runs as a coroutine that events resume.
type simulatedStandby struct {
	cluster *Cluster
	ledger  *ledger
	rng     *rand.Rand
	shards  *faultyShards
	link    standby.Link
	// node is the primary's node that serves the current request.
	node *Node
	// expected has the primary's records at each cut, by its time in milliseconds: the number of the attempt.
	expected map[int64][]shardDigest
	attempts int64

	resume  func() (struct{}, bool)
	suspend func(struct{}) bool
	stop    func()
}

type shardDigest struct {
	slots slot.Range
	sum   uint32
}

// runWithStandby is [Cluster.Run], with a standby if the options ask for one.
func (c *Cluster) runWithStandby(d time.Duration, l *ledger) error {
	if !c.opts.Standby {
		return c.Run(d)
	}
	s := &simulatedStandby{
		cluster: c, ledger: l, rng: newRand(c.opts.Seed, "standby"), expected: map[int64][]shardDigest{},
	}
	shards, err := newStandbyShards(c, 1+s.rng.IntN(5))
	if err != nil {
		return err
	}
	s.shards = &faultyShards{standbyShards: shards, rng: s.rng, stored: s.checkCut}
	s.link = standby.Link{Follow: "katakv://primary:7300", Since: 1, By: shards.m.Cluster}
	s.resume, s.stop = iter.Pull(s.replicate)
	defer s.stop()
	s.resumeAfter(0)
	c.after(d-time.Nanosecond, kindHistory, standbyClient, s.promote)
	return c.Run(d)
}

func (s *simulatedStandby) resumeAfter(d time.Duration) {
	s.cluster.after(d, kindHistory, standbyClient, func() { s.resume() })
}

// sleep reports whether the standby still replicates.
func (s *simulatedStandby) sleep(d time.Duration) bool {
	s.resumeAfter(d)
	return s.suspend(struct{}{})
}

func (s *simulatedStandby) replicate(suspend func(struct{}) bool) {
	s.suspend = suspend
	var appliers [2]*standby.Applier // of two nodes, which take over from each other
	for i := range appliers {
		appliers[i] = standby.NewApplier(s.shards, s.link, standby.Origin{})
	}
	for pause := retryPause; s.sleep(between(s.rng, 0, pause)); {
		if s.node, pause = s.cluster.anyNode(s.rng), standbyPause/4; s.node == nil || s.Map() == nil {
			continue
		}
		if !s.Map().Settings.Feed {
			e := reactor.Propose(placement.Change{SetFeed: &placement.SetFeed{Feed: true}})
			s.execute(&e.Batch)
			continue
		}
		if chance(s.rng, 0.1) {
			slices.Reverse(appliers[:])
		}
		more, err := appliers[0].Step(s, standbyTime)
		s.cluster.logf("the standby has made a step through %v: %v", s.node.id, err)
		switch {
		case errors.Is(err, standby.ErrStopped):
			s.cluster.fail(err)
		case more:
			pause = time.Millisecond
		case err == nil:
			pause = standbyPause
		}
	}
}

// execute sends a batch to the node, and reports whether that has answered.
func (s *simulatedStandby) execute(b *router.Batch) (answered bool) {
	if !s.sleep(0) || !s.node.up {
		return false
	}
	ended := false
	end := func(inTime bool) {
		if !ended {
			ended, answered = true, inTime
			s.resumeAfter(0)
		}
	}
	s.cluster.after(2*s.cluster.opts.Timeout, kindHistory, standbyClient, func() { end(false) })
	s.node.submit(standbyClient, b, func([]router.Call) { end(true) })
	return s.suspend(struct{}{}) && answered
}

// Map implements [standby.Source].
func (s *simulatedStandby) Map() *placement.Map { return s.node.savedMap }

// Ask implements [standby.Source].
func (s *simulatedStandby) Ask(operations []command.Operation) []consistentcut.Answer {
	b := &router.Batch{Mode: router.Forward}
	for _, op := range operations {
		b.Calls = append(b.Calls, router.Call{Operation: op})
	}
	answers := slices.Repeat([]consistentcut.Answer{{Reply: command.ErrorReply(errNoAnswer)}}, len(operations))
	if s.execute(b) {
		for i := range answers {
			call := &b.Calls[i]
			answers[i] = consistentcut.Answer{Index: call.Served.Index, Node: call.Served.Node, Reply: call.Reply}
		}
	}
	return answers
}

// Cut implements [standby.Source]. For each shard that has a replica exactly at the cut, it stores a digest of the
// records, which checkCut later compares with the standby's.
func (s *simulatedStandby) Cut() (consistentcut.Cut, error) {
	s.attempts++
	cut := consistentcut.Cut{Time: time.UnixMilli(s.attempts)}
	shards, err := consistentcut.TakeDrainedCut(internode.SnapshotID(s.attempts), 0, s.Map(), s.Ask)
	for _, p := range shards {
		cut.Shards = append(cut.Shards, p.Position)
		if view := s.viewOf(p.Shard, p.Index, p.Index); view != nil {
			s.expected[s.attempts] = append(s.expected[s.attempts], s.digest(view, p.Slots))
			s.cluster.fail(view.Close())
		}
	}
	return cut, err
}

// viewOf returns a snapshot of a replica whose applied index is in a range, or nil.
func (s *simulatedStandby) viewOf(shard katakv.ShardID, least, most katakv.Index) engine.Snapshot {
	for _, n := range s.cluster.nodes {
		if !n.up || n.replaced[shard] {
			continue
		}
		for _, r := range n.core.Status() {
			if r.Shard == shard && !r.Installing && least <= r.Applied && r.Applied <= most {
				return n.disk.engine.NewSnapshot()
			}
		}
	}
	return nil
}

// Changes implements [standby.Primary].
func (s *simulatedStandby) Changes(request *standby.Request, take func(*standby.Message) error) error {
	return standby.SendChanges(s, request, s.overLink(take))
}

// Copy implements [standby.Primary].
func (s *simulatedStandby) Copy(request *standby.Request, take func(*standby.Message) error) error {
	return standby.SendCopy(s, request, func() (katakv.ShardID, engine.Snapshot, error) {
		all := s.Map().Shards
		shard := all[slices.IndexFunc(all, func(h placement.Shard) bool {
			return h.Slots != nil && h.Slots.Contains(request.Slot)
		})].ID
		latest := cdc.Query{Shard: shard}
		if answer := s.Ask([]command.Operation{latest.Operation()})[0]; answer.Index > 0 {
			if view := s.viewOf(shard, answer.Index, katakv.MaxRevision.Index()); view != nil {
				return shard, view, nil
			}
		}
		return shard, nil, errNoAnswer
	}, s.overLink(take))
}

func (s *simulatedStandby) overLink(take func(*standby.Message) error) func(*standby.Message) error {
	return func(m *standby.Message) error {
		if chance(s.rng, brokenLink) {
			return errNoAnswer
		}
		return take(m)
	}
}

// digest covers all records in some slots with their subkeys, also expired ones, but not the replication state.
func (s *simulatedStandby) digest(r engine.Reader, slots slot.Range) shardDigest {
	patches, _, err := logical.CopyPatches(r, slots, nil, 1<<30)
	s.cluster.fail(err)
	d, encoded := shardDigest{slots: slots}, []byte(nil)
	for i := range patches {
		if patches[i].DB != slot.Followed {
			encoded = patches[i].Append(encoded[:0])
			d.sum = crc32.Update(d.sum, crc32.IEEETable, encoded)
		}
	}
	return d
}

func (s *simulatedStandby) checkCut() {
	state, err := standby.ReadState(s.shards.standbyShards)
	if s.cluster.fail(err); state.Instant.IsZero() || state.Commit != nil || state.Promoted {
		return
	}
	for _, want := range s.expected[state.Instant.UnixMilli()] {
		if s.digest(s.shards.engine, want.slots) != want {
			s.cluster.fail(fmt.Errorf("the standby's slots %v differ from the primary's at cut %d",
				want.slots, state.Instant.UnixMilli()))
		}
	}
	s.checkLedger()
}

func (s *simulatedStandby) checkLedger() {
	total := int64(0)
	for _, op := range s.ledger.commands("get", slices.Concat(s.ledger.accounts, s.ledger.debts)) {
		balance, _ := syntax.ParseInt(s.shards.execute(op).Bulk) // zero if it is absent
		total += balance
	}
	if total != 0 {
		s.cluster.fail(fmt.Errorf("the standby has applied a transaction partially: its accounts add up to %d", total))
	}
}

// promote ends replication wherever it is. Requests that arrive afterwards must change nothing.
func (s *simulatedStandby) promote() {
	s.stop()
	for s.cluster.failed == nil {
		switch _, err := standby.Promote(s.shards, s.link, false); {
		case errors.Is(err, standby.ErrInconsistent):
			return
		case err == nil:
			s.shards.standbyShards.Ask(s.shards.late)
			s.checkLedger()
			return
		}
	}
}
