package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/store/command"
)

// split divides the operations of a batch into one request (group) for each shard. Within a group they keep the order
// of the batch. A command with keys on several shards is divided into fragments, whose replies are joined later.
func (r *Router) split(b *Batch) []*group {
	s := r.newSplitter(b)
	s.groups = b.groups[:0]
	calls := b.Calls
	if b.Serial {
		calls = r.cluster.topology.serialCalls(calls)
	}
	for i := range calls {
		op := &b.Calls[i].Operation
		// Unless the client has said how long shards remember its request id, the cluster's setting applies.
		if op.Idempotent != nil {
			r.cluster.topology.CompleteRetention(op.Idempotent)
		}
		b.Calls[i].Torn = false
		switch {
		// Replies are stored by slot, so a retry must have the same fragments even after a shard split.
		case op.Idempotent != nil && !op.OneSlot():
			s.addFragmentsBySlot(i, op)
		case op.NamesShard():
			s.add(op.Shard(), fragment{call: i}, *op)
		case b.Meta:
			s.add(katakv.MetaShard, fragment{call: i}, *op)
		// These reads are validated against the shards' versions, so that they see a consistent snapshot.
		case b.Dated || r.cluster.topology.NeedsSnapshot(op, b.Read):
			s.addSnapshotRead(i, *op)
		default:
			if shard := r.cluster.topology.shardOfKeys(op); shard != nil {
				s.add(shard.ID, fragment{call: i}, *op)
			} else {
				s.addFragments(i, op)
			}
		}
	}
	return s.groups
}

// splitter collects the groups of a batch.
type splitter struct {
	topology *Topology
	versions shardVersions
	spare    *spareGroups
	batch    *Batch
	groups   []*group
	// byShard has the groups by their shards once there are more than maxSearched.
	byShard map[katakv.ShardID]*group
}

func (r *Router) newSplitter(b *Batch) splitter {
	return splitter{topology: r.cluster.topology, versions: r.versions, spare: &r.spare, batch: b}
}

// maxSearched is the number of groups up to which a search is faster than a map. Most batches concern few shards, but
// some concern all shards of the cluster.
const maxSearched = 32

// sampledCalls is how many calls a group needs before its size predicts its share of the batch.
const sampledCalls = 4

// find returns the group of a shard, or nil.
func (s *splitter) find(shard katakv.ShardID) *group {
	if s.byShard != nil {
		return s.byShard[shard]
	}
	for _, g := range s.groups {
		if g.request.Shard == shard {
			return g
		}
	}
	return nil
}

// include adds the group of another shard to the batch that is being divided. Beyond maxSearched groups it also keeps
// an index by shard, because a linear search would become slow.
func (s *splitter) include(g *group) {
	s.groups = append(s.groups, g)
	switch {
	case s.byShard != nil:
		s.byShard[g.request.Shard] = g
	case len(s.groups) > maxSearched:
		s.byShard = make(map[katakv.ShardID]*group, len(s.batch.Calls))
		for _, g := range s.groups {
			s.byShard[g.request.Shard] = g
		}
	}
}

// add appends an operation to the request (group) for its shard, and creates that group on first use. p says to which
// call of the batch the operation belongs.
func (s *splitter) add(shard katakv.ShardID, p fragment, op command.Operation) {
	g := s.find(shard)
	if g == nil {
		g = s.spare.take()
		g.batch, g.epoch, g.request.Shard = s.batch, s.topology.Map.Epoch, shard
		if g.fragments, g.request.Operations = g.memory.fragments, g.memory.operations; g.fragments == nil {
			g.fragments, g.request.Operations = g.first.fragment[:0], g.first.operation[:0]
		}
		s.include(g)
	}
	if len(g.fragments) == cap(g.fragments) { // extrapolate the group's final size, to avoid repeated growth
		share := 1 + (len(s.batch.Calls)-1-p.call)*len(g.fragments)/(p.call+1)
		if len(g.fragments) < sampledCalls {
			share = min(share, sampledCalls-len(g.fragments))
		}
		g.fragments, g.request.Operations = slices.Grow(g.fragments, share), slices.Grow(g.request.Operations, share)
	}
	g.fragments = append(g.fragments, p)
	g.request.Operations = append(g.request.Operations, op)
	g.memory = groupMemory{g.fragments, g.request.Operations}
	g.writes = g.writes || op.Writes()
	if op.Idempotent == nil {
		g.ids = noIDs
	}
}

// addFragments divides an operation into one fragment for each shard that has some of its keys.
func (s *splitter) addFragments(call int, op *command.Operation) {
	shares := s.topology.shardsOf(op)
	for _, sh := range shares {
		s.addFragment(sh.Of, call, op, sh.Keys)
	}
	s.merge(call, op, len(shares))
}

// addFragment adds the fragment of an operation with the keys at the given positions to the group of a shard.
func (s *splitter) addFragment(shard katakv.ShardID, call int, op *command.Operation, keys []int) {
	p := fragment{call: call, keys: keys}
	if op.Dated {
		p.settled = s.versions[shard].settled
	}
	s.add(shard, p, op.Fragment(keys))
}

// merge prepares to join the replies of a call that was divided into the given number of fragments.
func (s *splitter) merge(call int, op *command.Operation, fragments int) {
	if s.batch.merges == nil {
		s.batch.merges = make(map[int]*command.JoinedReply)
	}
	s.batch.merges[call] = command.NewJoinedReply(op, fragments)
	s.batch.Calls[call].ServedByShard, s.batch.Calls[call].JoinedBytes = nil, 0
}

// answerCalls stores one shard's replies in the calls of the client's batch, and joins those of commands that span
// shards. It records the shard's log index in the session, marks reads that saw no consistent snapshot as Torn, and
// resends the operations that the leader has postponed. After the last shard, the batch goes to Effects.Done, or to the
// transaction coordinator if the batch is one of its requests.
func (r *Router) answerCalls(g *group, replies []command.Reply) {
	b, fragments, rest := g.batch, g.fragments, r.restOf(g, replies)
	if rest != nil {
		fragments = fragments[:len(fragments)-len(rest.fragments)]
		replies = replies[:len(fragments)]
	}
	if g.served.Index != 0 && b.Session != nil {
		b.Session.See(g.served)
		b.Session.SeeEpoch(r.cluster.topology.Map.Epoch)
	}
	for _, p := range fragments {
		g.recordServed(p)
	}
	if b.request != nil && g.served.Index != 0 {
		r.transactions.availability.recordAnswer(g, g.start(r.deadlines.timeout))
	}
	r.endGroup(g)
	if g.doubtful {
		g.hideRefusals(replies)
	}
	for i, p := range fragments {
		m := b.merges[p.call]
		dated := g.request.Operations[i].Dated
		if (dated || b.Dated) && !r.versions.validate(g, p, dated, &replies[i]) && (m != nil || b.Dated) {
			b.Calls[p.call].Torn = true
		}
		if b.request != nil {
			b.holdPrepared(&replies[i])
		}
		if m == nil {
			b.Calls[p.call].Reply = replies[i]
			continue
		}
		b.holdFragment(p.call, &replies[i])
		if m.Add(p.keys, &replies[i]) {
			b.Calls[p.call].Reply = m.Reply()
		}
	}
	if rest != nil {
		r.deadlines.add(rest)
		r.routeUnlessAbandoned(rest)
		return
	}
	b.left--
	if b.left == 0 {
		// Admission control has not counted a blocking command.
		if b.waiting == nil {
			r.admission.answered()
		}
		if b.request != nil {
			r.transactions.answered = append(r.transactions.answered, b)
			return
		}
		b.Journey.End(r.now, journey.Step{Kind: journey.Answered, Node: r.cluster.self})
		r.out.Done = append(r.out.Done, b)
	}
}
