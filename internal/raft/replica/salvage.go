package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Salvage is what is left of a replica whose shard has lost its majority: its state, and the entries of its log that
// are not applied to it yet. No one can tell which of those entries were committed, so all of them count. Acknowledged
// writes may be among them, and writes that were never acknowledged have an unknown outcome anyway.
type Salvage struct {
	state   *kv.ShardState
	entries []*raftpb.Entry
}

// NewSalvage returns what is left of a replica for recovery from quorum loss: its state, and the unapplied entries of
// its recovered log (nil: there is no log). If it also returns an error, the Salvage contains the state alone. There is
// then a gap between the state and the log, because the engine has lost what it had made durable.
func NewSalvage(machine *kv.ShardState, recovered *raftlog.RecoveredReplica) (*Salvage, error) {
	s, meta := &Salvage{state: machine}, machine.Meta()
	if recovered == nil {
		return s, nil
	}
	if err := checkNoLogGap(recovered, meta.Applied); err != nil {
		return s, err
	}
	if logHolds(recovered, meta.Applied, meta.AppliedTerm) {
		s.entries = entriesAfter(recovered, meta.Applied)
	}
	return s, nil
}

// Quorums returns every set of voters that may have committed entries of the shard, for recovery from quorum loss. If a
// majority of each set survives, no committed write is lost. There is a set for the applied configuration, or for each
// half of a joint one, and for each membership change in the unapplied log, which may or may not have been committed.
func (s *Salvage) Quorums() ([][]katakv.ReplicaID, error) {
	conf := s.state.Meta().ConfState
	quorums := [][]katakv.ReplicaID{replicaIDs(conf.GetVoters())}
	if outgoing := conf.GetVotersOutgoing(); len(outgoing) > 0 {
		quorums = append(quorums, replicaIDs(outgoing))
	}
	voters, configured := quorums[0], s.state.Meta().Configured
	for _, e := range s.entries {
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		change := &raftpb.ConfChangeV2{}
		if err := proto.Unmarshal(e.GetData(), change); err != nil {
			return nil, fmt.Errorf("decode configuration change at %d: %w", e.GetIndex(), err)
		}
		// Skip what yields no new set of voters: the end of a joint configuration, and changes of an old epoch.
		if len(change.Changes) == 0 || len(change.Context) != epochBytes {
			continue
		}
		epoch := katakv.Epoch(binary.BigEndian.Uint64(change.Context))
		if epoch <= configured {
			continue
		}
		voters, configured = votersAfter(voters, change), epoch
		quorums = append(quorums, voters)
	}
	return quorums, nil
}

// votersAfter returns the voters that result from applying a Raft configuration change to voters, which it does not
// modify. Removing a member or making it a learner takes it out. An update changes no member: it only records a map
// epoch.
func votersAfter(voters []katakv.ReplicaID, change *raftpb.ConfChangeV2) []katakv.ReplicaID {
	next := slices.Clone(voters)
	for _, single := range change.Changes {
		id := katakv.ReplicaID(single.GetNodeId())
		if single.GetType() == raftpb.ConfChangeUpdateNode {
			continue
		}
		next = slices.DeleteFunc(next, func(other katakv.ReplicaID) bool { return other == id })
		if single.GetType() == raftpb.ConfChangeAddNode {
			next = append(next, id)
		}
	}
	return next
}

// commitEvery is how many entries go into one batch of the engine, whose size it bounds.
const commitEvery = 64

// Apply replays all unapplied log entries into the state with w, for recovery from quorum loss. Any of them may have
// been acknowledged, so none is dropped. Membership changes only advance the applied index, since the caller makes this
// replica the only member.
func (s *Salvage) Apply(w *kv.Writer) error {
	meta := s.state.Meta()
	for i, e := range s.entries {
		index, term := katakv.Index(e.GetIndex()), katakv.Term(e.GetTerm())
		var err error
		if e.GetType() == raftpb.EntryNormal {
			_, err = w.Apply(s.state, index, term, e.GetData())
		} else {
			err = w.ApplyConf(s.state, index, term, meta.ConfState, meta.Configured)
		}
		if err == nil && i%commitEvery == commitEvery-1 {
			err = w.Commit()
		}
		if err != nil {
			return fmt.Errorf("replay the log of %v of %v: %w", meta.Replica, s.state.Shard(), err)
		}
	}
	s.entries = nil
	return w.Commit()
}
