package sim

import (
	"hash/crc64"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func positionOf(meta *layout.Meta) simcheck.Position {
	return simcheck.Position{Index: meta.Applied, Term: meta.AppliedTerm}
}

func replicaStateOf(s *core.Status) simcheck.ReplicaState {
	return simcheck.ReplicaState{Term: s.Term, Vote: s.Vote, Commit: s.Commit, Applied: s.Applied, Last: s.Last}
}

var entryTable = crc64.MakeTable(crc64.ECMA)

func entryOf(e *raftpb.Entry) simcheck.Entry {
	return simcheck.Entry{
		Position: simcheck.Position{Index: katakv.Index(e.GetIndex()), Term: katakv.Term(e.GetTerm())},
		Hash:     crc64.Checksum(e.GetData(), entryTable) + uint64(e.GetType()),
	}
}

// changesData reports whether a history of changes must have an entry. A split that has been made before has no effect.
func changesData(e *raftpb.Entry) bool {
	data := e.GetData()
	return e.GetType() == raftpb.EntryNormal && len(data) > 0 && !history.IsControlEntry(data) && !layout.IsSplit(data)
}

func entriesOf(list []*raftpb.Entry) []simcheck.Entry {
	entries := make([]simcheck.Entry, len(list))
	for i, e := range list {
		entries[i] = entryOf(e)
	}
	return entries
}

// configuration converts Raft's members for the checkers.
func configuration(cs *raftpb.ConfState) simcheck.Configuration {
	ids := func(list []uint64) []katakv.ReplicaID {
		var out []katakv.ReplicaID
		for _, id := range list {
			out = append(out, katakv.ReplicaID(id))
		}
		return out
	}
	return simcheck.Configuration{
		Voters: ids(cs.GetVoters()), Outgoing: ids(cs.GetVotersOutgoing()),
		Learners: ids(append(cs.GetLearners(), cs.GetLearnersNext()...)),
	}
}

func digest(m *placement.Map) uint64 { return crc64.Checksum(m.Encode(), entryTable) }
