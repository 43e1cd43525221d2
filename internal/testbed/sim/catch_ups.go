package sim

import (
	"cmp"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/retained"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// catchUps passes what leaders send, and the responses that they receive, to [simcheck.CatchUps].
type catchUps struct {
	cluster *Cluster
	checker simcheck.CatchUps
	// acknowledgements wait for the end of each node's next pass, which may decide on a snapshot before it reads them.
	acknowledgements map[katakv.NodeID][]*wire.RaftItem
}

func newCatchUps(c *Cluster) *catchUps {
	return &catchUps{cluster: c, acknowledgements: make(map[katakv.NodeID][]*wire.RaftItem)}
}

// received is called when a node hands Raft messages to its core.
func (u *catchUps) received(n *Node, batch *wire.RaftBatch) {
	for i := range batch.Items {
		item := &batch.Items[i]
		switch m := item.Message; {
		case m.GetType() != raftpb.MsgAppResp:
		case m.GetReject():
			u.checker.Rejected(senderOf(item), katakv.Term(m.GetTerm()), katakv.Index(m.GetIndex()))
		default:
			u.acknowledgements[n.id] = append(u.acknowledgements[n.id], item)
		}
	}
}

func senderOf(item *wire.RaftItem) simcheck.Member {
	return simcheck.Member{Shard: item.Shard, Replica: katakv.ReplicaID(item.Message.GetFrom())}
}

// disconnected is called when a node learns that its connection to a peer broke.
func (u *catchUps) disconnected(n *Node, peer katakv.NodeID) {
	for i := range n.coreMap.Shards {
		s := &n.coreMap.Shards[i]
		if r, ok := s.ReplicaOn(peer); ok {
			u.checker.Disconnected(simcheck.Member{Shard: s.ID, Replica: r.ID})
		}
	}
}

// passed checks the appends and snapshots of a pass.
func (u *catchUps) passed(n *Node, fx *core.Effects) {
	if fx.Log != nil {
		for i := range fx.Log.Updates {
			update := &fx.Log.Updates[i]
			for _, e := range update.Entries {
				u.checker.Logged(update.Shard, katakv.Index(e.GetIndex()), len(e.GetData())+retained.EntryOverheadBytes)
			}
		}
	}
	for _, f := range fx.Frames {
		for i := range f.Message.Items {
			if item := &f.Message.Items[i]; len(item.Message.GetEntries()) > 0 && !f.Message.Control {
				u.checkAppend(item.Shard, item.Message)
			}
		}
	}
	for i := range fx.Sends {
		u.checkSnapshot(fx.Sends[i].Shard, fx.Sends[i].Message)
	}
	for _, item := range u.acknowledgements[n.id] {
		m := item.Message
		u.checker.Acknowledged(senderOf(item), katakv.Term(m.GetTerm()), katakv.Index(m.GetIndex()))
	}
	delete(u.acknowledgements, n.id)
}

func (u *catchUps) checkAppend(shard katakv.ShardID, m *raftpb.Message) {
	follower := simcheck.Member{Shard: shard, Replica: katakv.ReplicaID(m.GetTo())}
	entries := make([]simcheck.SentEntry, len(m.GetEntries()))
	for i, e := range m.GetEntries() {
		at := simcheck.Position{Index: katakv.Index(e.GetIndex()), Term: katakv.Term(e.GetTerm())}
		entries[i] = simcheck.SentEntry{
			Index: at.Index, Bytes: len(e.GetData()), Held: u.cluster.witness.logs.Holds(follower, at),
		}
	}
	u.cluster.fail(u.checker.Sent(follower, katakv.Term(m.GetTerm()), entries))
}

func (u *catchUps) checkSnapshot(shard katakv.ShardID, m *raftpb.Message) {
	c := u.cluster
	leader := simcheck.Member{Shard: shard, Replica: katakv.ReplicaID(m.GetFrom())}
	follower := simcheck.Member{Shard: shard, Replica: katakv.ReplicaID(m.GetTo())}
	// A full window is trimmed to three quarters of the replica's share.
	kept := cmp.Or(c.opts.WindowBytes, core.DefaultWindowBytes) / len(c.newest().Shards) * 3 / 4
	c.fail(u.checker.SnapshotSent(follower, katakv.Term(m.GetTerm()), c.witness.logs.Last(leader).Index, kept))
}
