package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A shard's leader makes Raft's configuration follow the cluster map: it compares the two, and proposes one change at a
// time.
//
//	map (epoch 7):  r2 r3 r4          configuration (epoch 5):  r1 r2 r3, learner r4
//	change:         add r4, remove r1, for epoch 7
//
// The replicas store the epoch that the configuration follows. When a change is applied whose epoch is not later than
// that, it has no effect: a new leader with an old map cannot bring a removed replica back.

// Members is what the cluster map says about a shard: its desired members, and the settings that its leader needs.
type Members struct {
	// Epoch is the epoch at which the map last changed these members.
	Epoch            katakv.Epoch
	Voters, Learners []katakv.ReplicaID
	// IsVoter is set if this replica is a voter in the map, even if it is about to leave.
	IsVoter bool
	// Split describes how to divide the shard; nil: not at all.
	Split *layout.Split
	// MaxValueBytes is the cluster's limit on values.
	MaxValueBytes int
	// Bloom has the parameters of new Bloom filters.
	Bloom placement.BloomDefaults
	// FeatureLevel is that of the cluster.
	FeatureLevel katakv.FeatureLevel
	// Events are the classes of key events that clients may subscribe to.
	Events keyevent.Classes
	// Feeds are the streams that the cluster fills with changes.
	Feeds []cdc.FeedStream
	// Journals is set if the change feed needs the edits of lists and streams.
	Journals bool
	// Limits are the limits on databases; nil: there are none.
	Limits *placement.DatabaseLimits
	// Closed is set if the cluster takes no writes of clients.
	Closed bool
	// Standby is set if the cluster follows a primary cluster.
	Standby bool
	// Requests bounds the request ids that the shard stores.
	Requests kv.RequestBudget
	// HistoryBytes is how large the shard's history of changes may become; zero: there is none.
	HistoryBytes uint64
	// MapEpoch is the epoch of the map.
	MapEpoch katakv.Epoch
}

// membership makes Raft's configuration follow the map.
type membership struct {
	raft   *raftNode
	lease  *Lease
	target *Members

	// proposed is set from when a change is proposed until its entry is in the window. Then decided is the index of
	// that entry or a later one. Raft may have put an empty entry in the place of the change, so its result is known
	// only once decided is applied.
	proposed bool
	decided  uint64
	// ticksSinceChange counts the ticks since that entry came into the log.
	ticksSinceChange int
	// changed is the index of the last entry that changed the configuration since this replica was built.
	changed katakv.Index
	// lastAtChange is the last index that the log had when the last change was applied here, or when this replica began
	// to lead. Members that have the log up to there may still not know, after a restart, that the change is committed:
	// see membersKnown.
	lastAtChange katakv.Index
	// reconfigured are the changes applied since the last Finish.
	reconfigured []Reconfigured
}

// SetMembers sets the members and settings that the cluster map wants for the shard. A quiesced leader is woken if it
// has to propose something for them. The replica keeps the slices in m.
func (r *Replica) SetMembers(m Members) {
	r.target = m
	r.configureReads()
	if !r.members.settled() || r.split.wanted() || r.History.wantsChange() {
		r.quiescence.wake()
	}
}

// configureReads passes to the state what reads need of the cluster map: whether they emit events for keys that they do
// not find, the role that scripts see, and how deeply their results may be nested.
func (r *Replica) configureReads() {
	state, misses := r.raft.state, r.target.Events&keyevent.Miss != 0
	shallow := r.target.FeatureLevel < feature.DeepScriptResults
	if misses != state.PublishesMisses || r.target.Standby != state.Standby || shallow != state.ShallowResults {
		r.Lease.ResetReadLease()
		state.PublishesMisses, state.Standby, state.ShallowResults = misses, r.target.Standby, shallow
	}
}

// settled reports whether the configuration follows the map's epoch and is not joint.
func (m *membership) settled() bool {
	meta := m.raft.state.Meta()
	return m.target.Epoch <= meta.Configured && len(meta.ConfState.GetVotersOutgoing()) == 0
}

// mayChange reports whether this leader should propose a membership change now. The configuration must differ from the
// cluster map, the previous change must be applied, and a leader that is itself leaving must first transfer its
// leadership. Raft refuses a change until it knows of everything that was applied, and drops one during a transfer.
func (m *membership) mayChange() bool {
	meta := m.raft.state.Meta()
	if !m.raft.leads || m.settled() || m.handsOver() {
		return false
	}
	return m.raft.termApplied() && !m.proposed && uint64(meta.Applied) >= m.decided &&
		m.raft.BasicStatus().Applied == uint64(meta.Applied) && m.raft.transferring() == 0 && m.leaversKnow()
}

const (
	// leaveTicks bounds how long a leader waits until replicas that are about to leave know the outcome of their
	// writes. Their disks may hang.
	leaveTicks = 20
	// silentTicks is how long it waits for those that do not answer.
	silentTicks = 3
)

// leaversKnow reports whether a joint configuration may end: the departing voters have enough of the log to know the
// outcome of writes that they proposed as leaders. Their clients wait for that outcome, and a removed replica is sent
// no more entries. The wait is bounded by leaveTicks, and by silentTicks for a voter that does not respond.
func (m *membership) leaversKnow() bool {
	if m.ticksSinceChange >= leaveTicks {
		return true
	}
	// The entry at decided is the last one that this leader proposed to change the members. A replica that has it has
	// also learnt that the writes of all earlier leaders are committed.
	conf := m.raft.conf()
	return !slices.ContainsFunc(conf.GetVotersOutgoing(), func(id uint64) bool {
		p, _ := m.raft.progress(katakv.ReplicaID(id))
		silent := !p.RecentActive && m.ticksSinceChange >= silentTicks
		return !slices.Contains(conf.GetVoters(), id) && !silent && p.Match < m.decided
	})
}

// handsOver reports whether this replica must hand over its leadership before the members change, since it is about to
// leave and a voter that stays can lead. The core then starts the transfer. Otherwise the shard could lose the only
// leader that knows what was proposed here. If no present voter stays, a joint configuration comes first, to add one.
func (m *membership) handsOver() bool {
	voters := m.raft.conf().GetVoters()
	if !slices.Contains(voters, uint64(m.raft.id)) {
		return true
	}
	stays := func(id uint64) bool { return slices.Contains(m.target.Voters, katakv.ReplicaID(id)) }
	return !stays(uint64(m.raft.id)) && slices.ContainsFunc(voters, stays)
}

// propose proposes the next step that brings Raft's configuration in line with the cluster map: a membership change, or
// the empty change that ends a joint configuration.
func (m *membership) propose() {
	if !m.mayChange() {
		return
	}
	var err error
	switch joint := len(m.raft.conf().GetVotersOutgoing()) > 0; {
	case !joint:
		err = m.raft.ProposeConfChange(m.change())
	case m.decided == 0: // joint since an earlier leader: leaversKnow needs an entry of this leader to wait for
		err = m.raft.Propose(nil)
	default:
		err = m.raft.ProposeConfChange(&raftpb.ConfChangeV2{})
	}
	if m.proposed = err == nil; m.proposed {
		m.raft.unlogged++ // so that nextIndex counts this entry before it is in the log
	}
}

// recordChangeIndex records the highest index that a proposed change can have, once Raft has handed out its log.
func (m *membership) recordChangeIndex() {
	if m.proposed {
		m.proposed, m.decided, m.ticksSinceChange = false, m.raft.window.last(), 0
	}
}

// change returns the Raft configuration change that turns the current members into those of the cluster map. Its
// context carries the map's epoch, so that an outdated change has no effect when it is applied.
func (m *membership) change() *raftpb.ConfChangeV2 {
	conf, target := m.raft.conf(), m.target
	change := &raftpb.ConfChangeV2{Context: binary.BigEndian.AppendUint64(nil, uint64(target.Epoch))}
	step := func(t raftpb.ConfChangeType, id uint64) {
		change.Changes = append(change.Changes, &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: new(id)})
	}
	for _, id := range target.Voters {
		if !slices.Contains(conf.GetVoters(), uint64(id)) {
			step(raftpb.ConfChangeAddNode, uint64(id))
		}
	}
	for _, id := range target.Learners {
		if !slices.Contains(conf.GetLearners(), uint64(id)) {
			step(raftpb.ConfChangeAddLearnerNode, uint64(id))
		}
	}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
		if !slices.Contains(target.Voters, katakv.ReplicaID(id)) &&
			!slices.Contains(target.Learners, katakv.ReplicaID(id)) {
			step(raftpb.ConfChangeRemoveNode, id)
		}
	}
	if len(change.Changes) == 0 {
		step(raftpb.ConfChangeUpdateNode, uint64(m.raft.id)) // changes no member, but records the epoch
	}
	// Voters are removed only through a joint configuration. That way one replica is promoted at the same moment as
	// another is removed, so that no voter is missing in between. And a candidate that does not know yet that a replica
	// was removed still needs a majority without it; see voteAfterRemoval. The joint configuration must be left
	// explicitly, because Raft would leave it under a leader that is about to go.
	removes := func(s *raftpb.ConfChangeSingle) bool {
		return s.GetType() == raftpb.ConfChangeRemoveNode && slices.Contains(conf.GetVoters(), s.GetNodeId())
	}
	if len(change.Changes) > 1 || slices.ContainsFunc(change.Changes, removes) {
		change.Transition = raftpb.ConfChangeTransitionJointExplicit.Enum()
	}
	return change
}

// applyConf applies a committed membership change to Raft and to the shard's state.
func (m *membership) applyConf(e *raftpb.Entry, w *kv.Writer) error {
	return applyConfEntry(m.raft.state, e, w, func(change *raftpb.ConfChangeV2) *raftpb.ConfState {
		m.lease.ResetReadLease()
		conf, index := m.raft.ApplyConfChange(change), katakv.Index(e.GetIndex())
		// No snapshot from before changed may be sent, and removed replicas are kept until an entry after lastAtChange
		// is applied.
		m.changed, m.lastAtChange = index, katakv.Index(m.raft.window.last())
		m.reconfigured = append(m.reconfigured,
			Reconfigured{Shard: m.raft.shard, Replica: m.raft.id, Index: index, Members: conf})
		return conf
	})
}

// applyConfEntry applies a committed membership change to a shard's state. applyToRaft returns the configuration after
// the change. An empty change leaves a joint configuration. A change whose map epoch is not newer than the last applied
// one only advances the applied index, so that a leader with an old cluster map cannot bring a removed replica back.
func applyConfEntry(
	state *kv.ShardState, e *raftpb.Entry, w *kv.Writer, applyToRaft func(*raftpb.ConfChangeV2) *raftpb.ConfState,
) error {
	change := &raftpb.ConfChangeV2{}
	if t := e.GetType(); t != raftpb.EntryConfChangeV2 {
		return fmt.Errorf("entry of type %v", t)
	}
	if err := proto.Unmarshal(e.GetData(), change); err != nil {
		return fmt.Errorf("decode configuration change: %w", err)
	}
	index, term := katakv.Index(e.GetIndex()), katakv.Term(e.GetTerm())
	meta := state.Meta()
	configured := meta.Configured
	if len(change.Changes) > 0 {
		if len(change.Context) != epochBytes {
			return fmt.Errorf("configuration change with %d bytes for its epoch", len(change.Context))
		}
		epoch := katakv.Epoch(binary.BigEndian.Uint64(change.Context))
		if epoch <= configured {
			return w.ApplyConf(state, index, term, meta.ConfState, configured) // Raft need not be told
		}
		configured = epoch
	}
	return w.ApplyConf(state, index, term, applyToRaft(change), configured)
}

// epochBytes is the length of a change's context, which holds the epoch.
const epochBytes = 8

func replicaIDs(list []uint64) []katakv.ReplicaID {
	ids := make([]katakv.ReplicaID, len(list))
	for i, id := range list {
		ids[i] = katakv.ReplicaID(id)
	}
	return ids
}

// membersKnown reports whether the last membership change is so firmly committed that no election needs the removed
// replicas any more, so that they may be deleted. If necessary, it proposes an empty entry to get there.
func (m *membership) membersKnown() bool {
	// Members store that a change is committed only with the next entry. If they restart before that, they still ask
	// removed replicas for votes. The entries that this leader proposes after it has applied the change tell members
	// that it is committed. Once such an entry is committed itself, nobody can be elected without it.
	known := m.raft.applied() > m.lastAtChange
	if !known && katakv.Index(m.raft.window.last()) <= m.lastAtChange {
		// There is no such entry yet: propose an empty one.
		if m.raft.Propose(nil) == nil { // otherwise the next call tries again
			m.raft.unlogged++ // so that nextIndex counts this entry before it is in the log
		}
	}
	return known
}

// farBehind is how many entries a voter may lack before it counts as lagging. Fewer are on their way to a busy
// follower.
const farBehind = 16 * readyLag

// Lagging returns the voters that are far behind this leader's log, or that Raft is probing or sending a snapshot.
// before is the result of the last call, for hysteresis: a voter joins the list when it lacks more than farBehind
// entries, and leaves it only when it lacks at most readyLag.
func (r *Replica) Lagging(before []katakv.ReplicaID) []katakv.ReplicaID {
	if !r.raft.leads {
		return nil
	}
	var lagging []katakv.ReplicaID
	r.raft.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		allowed := uint64(farBehind)
		if slices.Contains(before, katakv.ReplicaID(id)) {
			allowed = readyLag
		}
		follows := p.State == tracker.StateReplicate && p.Match+allowed >= r.raft.window.last()
		if kind == raft.ProgressTypePeer && id != uint64(r.raft.id) && !follows {
			lagging = append(lagging, katakv.ReplicaID(id))
		}
	})
	return lagging
}

// readyLag is how many entries a learner may lack to count as ready: so many may be on their way. Once it is a voter,
// commits wait for no more than those.
const readyLag = 256

// shardStatus returns the leader's report to the controller on the progress of a membership change: the current
// members, and the learners that have caught up enough to be promoted. Configured is the map epoch that the
// configuration follows. It is zero while the configuration is joint or elections may still need a removed replica, so
// that the controller does not delete that replica too early.
func (m *membership) shardStatus() internode.ShardStatus {
	invariant.Check(m.raft.leads, "%v: status of a replica that does not lead", m.raft.shard)
	meta := m.raft.state.Meta()
	s := internode.ShardStatus{
		Configured: meta.Configured, Voters: replicaIDs(m.raft.conf().GetVoters()),
		Learners: replicaIDs(meta.ConfState.GetLearners()),
	}
	if len(meta.ConfState.GetVotersOutgoing()) > 0 || !m.membersKnown() {
		s.Configured = 0
	}
	for _, id := range s.Learners {
		p, _ := m.raft.progress(id)
		if p.RecentActive && m.raft.replicating(id) && p.Match+readyLag >= m.raft.window.last() {
			s.Ready = append(s.Ready, id)
		}
	}
	return s
}
