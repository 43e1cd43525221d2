package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A shard's leader splits the shard when the cluster map says that some of its slots belong to a new shard. It proposes
// one entry. Each replica that applies it creates a replica of the new shard beside itself. If the leader changes
// before the entry is applied, the next leader may propose it again; the second one then changes nothing.
//
// The new shard may have a leader on another node before the old shard's leader has applied the split. No read notices:
// a read that asks for the commit index waits until that is applied, and a ticket is withdrawn before any replica hears
// of a commit index beyond the leader's state.

// Entries after the split would meet fewer slots than their requests expected. So a leader proposes nothing until it
// has applied the split. Then it refuses each request that needs a slot of another shard, as a whole and before any of
// it is executed.

// noteSplit looks for a split among new entries of the log. The new entries replace all old ones from the first index
// on.
func (r *Replica) noteSplit(entries []*raftpb.Entry) {
	if len(entries) > 0 && katakv.Index(entries[0].GetIndex()) <= r.members.splitAt {
		r.members.splitAt = 0
	}
	for _, e := range entries {
		if layout.IsSplit(e.GetData()) {
			r.members.splitAt = katakv.Index(e.GetIndex())
		}
	}
}

// splitting reports whether the log contains a split that is not applied yet.
func (r *Replica) splitting() bool { return r.members.splitAt > r.state.Meta().Applied }

// refuseMisplaced refuses the queued writes that need slots of another shard.
func (r *Replica) refuseMisplaced() {
	r.proposals.queue = slices.DeleteFunc(r.proposals.queue, func(req *Request) bool {
		err := r.state.CheckSlots(req.Operations)
		if err != nil {
			r.answered = append(r.answered, Completion{Request: req, Err: err})
		}
		return err != nil
	})
}

// Slots returns the slots of this replica's shard; nil for the meta shard.
func (r *Replica) Slots() *slot.Range { return r.state.Meta().Slots }

// wantsSplit reports whether the map wants a split of the shard that this replica has not applied yet.
func (r *Replica) wantsSplit() bool {
	s := r.members.target.Split
	return s != nil && s.Divides(r.Slots())
}

// maySplit reports whether this leader should propose the split now. It does so once in its term: the entry then is in
// its log.
func (r *Replica) maySplit() bool {
	if !r.leads || !r.wantsSplit() || r.proposals.stalled || !r.current() || !r.settled() || r.transferring() != 0 {
		return false
	}
	last := &r.members.split
	return (last.child != r.members.target.Split.Child || last.term != r.term) && !r.splitAwaitsParts()
}

// splitAwaitsParts reports whether transactions have locked keys that the wanted split would give to the new shard. No
// further ones do: see [kv.Evaluator.SplitAt].
func (r *Replica) splitAwaitsParts() bool {
	at := r.members.target.Split.At
	if r.evaluator != nil {
		return r.evaluator.LocksFrom(at)
	}
	return r.state.LocksFrom(at)
}

// proposeSplit proposes the split that the map wants.
func (r *Replica) proposeSplit() {
	if !r.maySplit() {
		return
	}
	split, index := r.members.target.Split, r.nextIndex()
	if err := r.raft.Propose(split.Entry(r.Slots())); err != nil {
		r.proposals.stalled = true
		return
	}
	r.proposals.unlogged++
	r.members.split.child, r.members.split.term = split.Child, r.term
	r.proposals.proposed(nil, nil, r.term, index)
}
