package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// standbyTime is the clock of a simulated standby. By it every key with a TTL has expired.
var standbyTime = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

// standbyShards are the shards of a simulated standby: real state machines without Raft. As a [standby.Cluster] they
// are reliable.
type standbyShards struct {
	primary *Cluster
	m       *placement.Map
	engine  *engine.Memory
	writer  *kv.Writer
	states  []*kv.ShardState
}

func newStandbyShards(primary *Cluster, shards int) (*standbyShards, error) {
	nodes := []placement.Node{{Weight: 1, Addresses: addresses(1, 0), FeatureLevel: katakv.MaxFeatureLevel}}
	m, err := placement.Bootstrap(2, nodes, shards,
		placement.Settings{Replicas: 1, MaxValueBytes: katakv.DefaultMaxValueBytes})
	if err != nil {
		return nil, err
	}
	s := &standbyShards{primary: primary, m: m, engine: engine.NewMemory()}
	s.writer = kv.NewWriter(s.engine)
	for _, id := range m.DataShards() {
		b := s.engine.NewBatch()
		layout.WriteMeta(b, id, &layout.Meta{
			Replica: 1, Slots: m.Shard(id).Slots, Applied: 1, AppliedTerm: 1,
			ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		})
		if err := errors.Join(s.engine.Commit(b), s.open(id)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *standbyShards) open(id katakv.ShardID) error {
	state, err := kv.Open(s.engine, id)
	if err == nil {
		s.states = append(s.states, state)
	}
	return err
}

// Map implements [standby.Cluster].
func (s *standbyShards) Map() *placement.Map { return s.m }

// Change implements [standby.Cluster].
func (s *standbyShards) Change(c placement.Change) error {
	next, err := s.m.Apply(c)
	if err == nil {
		s.m = next
	}
	return err
}

// CurrentMap implements [standby.Cluster].
func (s *standbyShards) CurrentMap() (*placement.Map, error) { return s.m, nil }

// Ask implements [standby.Cluster].
func (s *standbyShards) Ask(operations []command.Operation) (replies []command.Reply) {
	for _, op := range operations {
		replies = append(replies, s.execute(op))
	}
	return replies
}

func (s *standbyShards) at(at katakv.Slot) *kv.ShardState {
	return s.states[slices.IndexFunc(s.states, func(m *kv.ShardState) bool { return m.Meta().Slots.Contains(at) })]
}

// execute makes an entry for a write, which also runs the expiry sweep.
func (s *standbyShards) execute(op command.Operation) command.Reply {
	state := s.at(op.Slot())
	if !op.Writes() {
		return state.Read(s.engine, &op)
	}
	e, now := kv.NewEvaluator(s.engine, state), standbyTime.Add(s.primary.Now()).UnixMilli()
	s.primary.fail(e.Expiry().Search(s.engine, now))
	e.Begin(state.Meta().Applied+1, layout.Stamp{Clock: now, Time: now})
	result, err := e.Execute([]command.Operation{op}, kv.Options{})
	replies := result.Replies
	if err == nil && replies[0].Err != nil {
		err = replies[0].Err
	}
	entry, failure := e.Entry()
	if err = errors.Join(err, failure, s.apply(state, entry)); err != nil {
		s.primary.fail(fmt.Errorf("the standby rejects %s: %w", op.Spec.Name, err))
		return command.ErrorReply(errNoAnswer)
	}
	return replies[0]
}

func (s *standbyShards) apply(state *kv.ShardState, entry []byte) error {
	_, err := s.writer.Apply(state, state.Meta().Applied+1, 1, entry)
	return errors.Join(err, s.writer.Commit())
}

func (s *standbyShards) split(at katakv.Slot) {
	if state := s.at(at); state.Meta().Slots.First < at {
		split := layout.Split{
			Child: katakv.ShardID(len(s.states) + 1), At: at, Replicas: []layout.SplitReplica{{Parent: 1, Child: 1}},
		}
		s.primary.fail(errors.Join(s.apply(state, split.Entry(state.Meta().Slots)), s.open(split.Child)))
	}
}

var errNoAnswer = katakv.Errorf(katakv.CodeUnknown, "no answer")

// faultyShards are [standbyShards] as a node reaches them while leaders change: requests are lost, repeated and late,
// and shards split.
type faultyShards struct {
	*standbyShards
	rng  *rand.Rand
	late []command.Operation
	// stored is called after each write of the replication state.
	stored func()
}

// Ask implements [standby.Cluster].
func (f *faultyShards) Ask(operations []command.Operation) (replies []command.Reply) {
	const failures, repetitions, splits = 0.02, 0.1, 0.005
	for _, op := range operations {
		if chance(f.rng, splits) {
			f.split(katakv.Slot(f.rng.IntN(katakv.SlotCount)))
		}
		if len(f.late) > 0 && chance(f.rng, repetitions) {
			f.execute(pick(f.rng, f.late...))
		}
		reply := command.ErrorReply(errNoAnswer)
		if !chance(f.rng, failures) {
			reply = f.execute(op)
		}
		if op.Writes() && (reply.Err != nil || chance(f.rng, repetitions)) {
			f.late = append(f.late, op)
		}
		if op.Writes() && op.DB == slot.Followed {
			f.stored()
		}
		if chance(f.rng, failures) {
			reply = command.ErrorReply(errNoAnswer)
		}
		replies = append(replies, reply)
	}
	return replies
}
