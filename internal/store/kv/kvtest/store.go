package kvtest

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// applied is the index that each shard has applied at first: its first write gets revision 11-0.
const applied = 10

// Store is the state of all shards of a cluster, once.
type Store struct {
	mu       sync.Mutex
	engine   *engine.Memory
	writer   *kv.Writer
	machines []*kv.ShardState
	now      int64
}

// New returns the empty state of shards.
func New(t testing.TB, shards []placement.Shard) *Store {
	t.Helper()
	s := &Store{engine: engine.NewMemory()}
	s.writer = kv.NewWriter(s.engine)
	b := s.engine.NewBatch()
	for i := range shards {
		layout.WriteMeta(b, shards[i].ID, &layout.Meta{
			Replica: 1, Slots: shards[i].Slots, Applied: applied, AppliedTerm: 1,
			ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		})
	}
	if err := s.engine.Commit(b); err != nil {
		t.Fatal(err)
	}
	for i := range shards {
		m, err := kv.Open(s.engine, shards[i].ID)
		if err != nil {
			t.Fatal(err)
		}
		s.machines = append(s.machines, m)
	}
	return s
}

// SetTime moves the clock of all shards, which begins at zero, to a time in milliseconds.
func (s *Store) SetTime(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = now
}

// Execute executes an operation as a leader does, a write as an entry of its own. It returns the shard that answered,
// of several one, and its applied index.
func (s *Store) Execute(op *command.Operation) (command.Reply, katakv.ShardID, katakv.Index) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.machineOf(op)
	var reply command.Reply
	if op.OneSlot() {
		reply = s.executeAt(m, op)
	} else {
		reply = s.executeFragments(op)
	}
	return reply, m.Shard(), m.Meta().Applied
}

// executeFragments executes an operation for each of its keys, and joins the replies as a router does.
func (s *Store) executeFragments(op *command.Operation) command.Reply {
	var replies []command.Reply
	sum := int64(0)
	for key := range op.NumKeys() {
		fragment := op.Fragment([]int{key})
		reply := s.executeAt(s.machine(fragment.Slot()), &fragment)
		if reply.Kind == command.ReplyError {
			return reply
		}
		replies, sum = append(replies, reply.Array...), sum+reply.Int
	}
	switch op.Spec.Join {
	case command.JoinArray:
		return command.Reply{Kind: command.ReplyArray, Array: replies}
	case command.JoinOK:
		return command.OKReply()
	default:
		return command.IntReply(sum)
	}
}

func (s *Store) executeAt(m *kv.ShardState, op *command.Operation) command.Reply {
	reply, err := s.execute(m, op)
	if err != nil {
		return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "%v", err))
	}
	return reply
}

func (s *Store) execute(m *kv.ShardState, op *command.Operation) (command.Reply, error) {
	if err := op.Check(); err != nil {
		return command.Reply{}, err
	}
	if !op.Writes() {
		if s.now != 0 {
			m = m.FrozenAt(s.now)
		}
		return m.Read(s.engine, op), nil
	}
	index, evaluator := m.Meta().Applied+1, kv.NewEvaluator(s.engine, m)
	evaluator.Begin(index, layout.Stamp{Time: s.now})
	result, err := evaluator.Execute([]command.Operation{*op}, kv.Options{})
	replies := result.Replies
	if err != nil {
		return command.Reply{}, err
	}
	entry, err := evaluator.Entry()
	if err == nil && entry != nil {
		_, err = s.writer.Apply(m, index, 1, entry)
	}
	if err == nil {
		err = s.writer.Commit()
	}
	return replies[0], err
}

// KeepHistory begins the history of changes of all shards, or deletes what it has.
func (s *Store) KeepHistory(t testing.TB) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.machines {
		meta := m.Meta()
		if meta.Slots == nil {
			continue
		}
		_, err := s.writer.Apply(m, meta.Applied+1, 1, history.ControlEntry(meta.Slots, meta.Applied+2, 1))
		if err := errors.Join(err, s.writer.Commit()); err != nil {
			t.Fatal(err)
		}
	}
}

// StartTimeline starts a timeline in all shards, as their new leaders do.
func (s *Store) StartTimeline(t testing.TB, id katakv.TimelineID) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.machines {
		if meta := m.Meta(); meta.Slots != nil {
			_, err := s.writer.Apply(m, meta.Applied+1, 1, history.TimelineEntry(meta.Slots, id, 1))
			if err := errors.Join(err, s.writer.Commit()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Split gives the slots of a shard from at on to a new one.
func (s *Store) Split(t testing.TB, shard, child katakv.ShardID, at katakv.Slot) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.machines[slices.IndexFunc(s.machines, func(m *kv.ShardState) bool { return m.Shard() == shard })]
	split := layout.Split{Child: child, At: at, Replicas: []layout.SplitReplica{{Parent: 1, Child: 1}}}
	_, err := s.writer.Apply(m, m.Meta().Applied+1, 1, split.Entry(m.Meta().Slots))
	if err = errors.Join(err, s.writer.Commit()); err == nil {
		m, err = kv.Open(s.engine, child)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.machines = append(s.machines, m)
}

func (s *Store) machineOf(op *command.Operation) *kv.ShardState {
	if op.NamesShard() {
		return s.machines[slices.IndexFunc(s.machines, func(m *kv.ShardState) bool { return m.Shard() == op.Shard() })]
	}
	return s.machine(op.Slot())
}

func (s *Store) machine(at katakv.Slot) *kv.ShardState {
	for _, m := range s.machines {
		if slots := m.Meta().Slots; slots != nil && slots.Contains(at) {
			return m
		}
	}
	panic("no shard has the slot")
}

// HomeOf returns the first slot of the shard that has a slot.
func (s *Store) HomeOf(at katakv.Slot) katakv.Slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine(at).Meta().Slots.First
}
