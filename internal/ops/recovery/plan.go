package recovery

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// indexGap is how far above its best survivor a shard's indexes continue. No lost log can have been so much longer:
	// it is the writes of four months at a thousand entries a second. The index range allows for hundreds of
	// recoveries.
	indexGap katakv.Index = 10_000_000_000
	// epochGap is the same for the epochs of the map.
	epochGap katakv.Epoch = 1_000_000
)

// Loss says what a shard may have lost.
type Loss string

// The losses. An operator accepts them by these names.
const (
	// LossNone: a majority of the voters survives, and with it all acknowledged writes.
	LossNone Loss = "nothing"
	// LossWrites: acknowledged writes that never reached the best survivor are gone. Whether there are any is unknown.
	LossWrites Loss = "lost-writes"
	// LossShard: no replica survives. The shard starts empty.
	LossShard Loss = "empty-shards"
)

// Plan says how a cluster continues.
type Plan struct {
	Version int `json:"version"`
	// Old is the lost cluster. The id of the new one is in Map.
	Old katakv.ClusterID `json:"old,string"`
	// Accepted are the losses that the operator has accepted.
	Accepted []Loss `json:"accepted"`
	// Survivors are the nodes of the new cluster.
	Survivors []Survivor `json:"survivors"`
	// GivenUp are the nodes that must never start again with their old data.
	GivenUp []placement.Node `json:"givenUp"`
	Shards  []Shard          `json:"shards"`
	Map     *placement.Map   `json:"map"`
}

// Survivor is a node that belongs to the new cluster. Suspect is the same as in its [Report].
type Survivor struct {
	Node    katakv.NodeID `json:"node"`
	Suspect string        `json:"suspect,omitempty"`
}

// Shard says how one shard continues.
type Shard struct {
	ID    katakv.ShardID `json:"id"`
	Slots *slot.Range    `json:"slots,omitempty"`
	Loss  Loss           `json:"loss"`
	// Copies are the surviving replicas. The shard continues from the first, which is the best. Without any it starts
	// empty.
	Copies []Copy `json:"copies"`
	// Node is the node on which the shard continues. Index and Term are the start of its new log.
	Node  katakv.NodeID `json:"node"`
	Index katakv.Index  `json:"index"`
	Term  katakv.Term   `json:"term"`
	// Voters is how many voters the shard had.
	Voters int `json:"voters"`
}

// Copy is a surviving replica.
type Copy struct {
	Node katakv.NodeID `json:"node"`
	// Shard is the replica's shard. That is the shard which continues, or one from which it was split.
	Shard   katakv.ShardID   `json:"shard"`
	Replica katakv.ReplicaID `json:"replica"`
	Term    katakv.Term      `json:"term"`
	Index   katakv.Index     `json:"index"`
	// Quarantined is set if an audit has found that the replica's state differs from that of the majority.
	Quarantined bool `json:"quarantined,omitempty"`
}

// Decide plans the recovery from permanent quorum loss, given a report of each surviving data directory. The plan makes
// a new cluster of only those nodes, and says from which replica each shard continues and what it may lose. If every
// shard still has a majority of its voters, Decide returns [ErrNothingLost].
func Decide(reports []*Report) (*Plan, error) {
	// The plan, and so the new cluster id, must not depend on the order in which the operator names the reports.
	reports = slices.SortedFunc(slices.Values(reports), func(a, b *Report) int { return cmp.Compare(a.Node, b.Node) })
	if err := checkReports(reports); err != nil {
		return nil, err
	}
	old := newestMap(reports)
	p := &Plan{Version: Version, Old: old.Cluster, Accepted: []Loss{}, GivenUp: []placement.Node{}}
	for _, r := range reports {
		if old.Node(r.Node) == nil {
			return nil, fmt.Errorf("node %v was removed from the cluster: leave it out", r.Node)
		}
		p.Survivors = append(p.Survivors, Survivor{Node: r.Node, Suspect: r.Suspect})
	}
	for _, n := range old.Nodes {
		if !p.survives(n.ID) {
			p.GivenUp = append(p.GivenUp, n)
		}
	}
	majorities, err := p.decideShards(old, reports)
	switch {
	case err != nil:
		return nil, err
	case majorities == len(p.Shards):
		return nil, ErrNothingLost
	}
	p.Map = p.nextMap(old, reports)
	return p, p.Map.Validate()
}

func (p *Plan) survives(id katakv.NodeID) bool {
	return slices.ContainsFunc(p.Survivors, func(s Survivor) bool { return s.Node == id })
}

// Needs returns the losses that the operator has to accept.
func (p *Plan) Needs() []Loss {
	var needs []Loss
	for _, loss := range []Loss{LossWrites, LossShard} {
		if slices.ContainsFunc(p.Shards, func(s Shard) bool { return s.Loss == loss }) {
			needs = append(needs, loss)
		}
	}
	return needs
}

// decideShards chooses for each shard of a recovery plan the node on which it continues and the index at which its new
// log starts. It returns how many shards have kept a majority of their voters. Shards without a surviving replica come
// last: each starts empty on the node with the fewest shards.
func (p *Plan) decideShards(old *placement.Map, reports []*Report) (majorities int, err error) {
	shardCount := map[katakv.NodeID]int{}
	furthest := katakv.Index(0)
	shards := shardsOf(old, reports)
	for i := range shards {
		s, hasMajority, err := decideShard(&shards[i], old, reports, shardCount)
		if err != nil {
			return 0, err
		}
		if hasMajority {
			majorities++
		}
		if s.Node != 0 {
			shardCount[s.Node]++
		}
		furthest = max(furthest, s.Index)
		p.Shards = append(p.Shards, s)
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		if s.Node == 0 {
			s.Node = p.leastLoaded(shardCount)
			// This shard's last index is unknown, so the highest one of any shard serves as an estimate.
			s.Index, s.Term = furthest, 1
			shardCount[s.Node]++
		}
		// Lost replicas may have had longer logs. The gap keeps their revisions from being used again for other values.
		s.Index += indexGap
		if s.Index > katakv.MaxRevision.Index() {
			return 0, fmt.Errorf("shard %v: no index is left above %d", s.ID, s.Index-indexGap)
		}
	}
	return majorities, nil
}

// leastLoaded returns the survivor with the fewest shards.
func (p *Plan) leastLoaded(shardCount map[katakv.NodeID]int) katakv.NodeID {
	return slices.MinFunc(p.Survivors, func(a, b Survivor) int {
		return cmp.Or(cmp.Compare(shardCount[a.Node], shardCount[b.Node]), cmp.Compare(a.Node, b.Node))
	}).Node
}

// decideShard chooses the surviving replica from which a shard continues: that with the highest (term, index) at the
// end of its log. By Raft's rules it has every committed entry that any survivor has, whether it is a voter or not.
// Among equal ones it prefers the node with the fewest shards so far. Quarantined replicas come last: their logs are
// right, but their states differ. hasMajority reports whether a majority of the voters survives.
func decideShard(
	old *placement.Shard, m *placement.Map, reports []*Report, shardCount map[katakv.NodeID]int,
) (s Shard, hasMajority bool, err error) {
	s = Shard{ID: old.ID, Slots: old.Slots, Loss: LossShard, Copies: []Copy{}, Voters: len(old.Voters())}
	if old.ID == katakv.MetaShard {
		s.Loss = LossWrites // its state is the map, which every node has
	}
	intact := map[katakv.ReplicaID]bool{}
	for _, r := range reports {
		for i := range r.Replicas {
			replica := &r.Replicas[i]
			if !replica.Holds(old.ID, old.Slots) {
				if replica.Shard == old.ID {
					return s, false, fmt.Errorf("shard %v: replica %v on node %v has other slots than the newest map "+
						"says", old.ID, replica.Replica, r.Node)
				}
				continue
			}
			intact[replica.Replica] = r.Suspect == ""
			if child, ok := old.ReplicaOn(r.Node); ok { // the split may not have reached this replica yet
				intact[child.ID] = r.Suspect == ""
			}
			s.Copies = append(s.Copies, Copy{
				Node: r.Node, Shard: replica.Shard, Replica: replica.Replica, Term: replica.Term, Index: replica.Index,
				Quarantined: quarantined(m, replica),
			})
		}
	}
	if len(s.Copies) == 0 {
		return s, false, nil
	}
	slices.SortFunc(s.Copies, func(a, b Copy) int {
		return cmp.Or(compareLogEnds(a, b), cmp.Compare(shardCount[a.Node], shardCount[b.Node]),
			cmp.Compare(a.Node, b.Node))
	})
	furthest := s.Copies[0]
	slices.SortStableFunc(s.Copies, func(a, b Copy) int {
		switch {
		case a.Quarantined == b.Quarantined:
			return 0
		case a.Quarantined:
			return 1
		default:
			return -1
		}
	})
	first := s.Copies[0]
	quorums := findReplica(reports, first).Quorums
	if s.Voters == 0 { // the newest map does not have this shard yet
		s.Voters = len(quorums[0])
	}
	s.Node, s.Term, s.Index = first.Node, first.Term, first.Index
	s.Loss = LossWrites
	// During a membership change there are several sets of voters. Only a majority of each is sure to include a replica
	// with every committed entry. A suspect node may have lost entries that it acknowledged, so it does not count.
	hasMajority = !slices.ContainsFunc(quorums,
		func(voters []katakv.ReplicaID) bool { return !isMajority(voters, intact) })
	if hasMajority && !first.Quarantined && compareLogEnds(furthest, first) == 0 {
		s.Loss = LossNone
	}
	return s, hasMajority, nil
}

// compareLogEnds orders copies by the end of their log, the highest first.
func compareLogEnds(a, b Copy) int {
	return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
}

// quarantined reports whether the cluster map marks the replica as quarantined: an audit has found its state to differ.
func quarantined(m *placement.Map, r *Replica) bool {
	s := m.Shard(r.Shard)
	if s == nil {
		return false
	}
	known, _ := s.Replica(r.Replica)
	return known.Quarantined
}

// findReplica returns the replica in the survivors' reports from which a [Copy] was made.
func findReplica(reports []*Report, c Copy) *Replica {
	for _, r := range reports {
		for i := range r.Replicas {
			if r.Replicas[i].Replica == c.Replica && r.Node == c.Node {
				return &r.Replicas[i]
			}
		}
	}
	return nil
}

// isMajority reports whether more than half of a shard's voters are in have, the replicas that have survived intact.
func isMajority(voters []katakv.ReplicaID, have map[katakv.ReplicaID]bool) bool {
	count := 0
	for _, id := range voters {
		if have[id] {
			count++
		}
	}
	return count > len(voters)/2
}

// nextMap returns the first cluster map of the recovered cluster, and stores it in the plan. It has only the surviving
// nodes. Each shard has one replica, with an id that no survivor has used; the controller adds the others later.
func (p *Plan) nextMap(old *placement.Map, reports []*Report) *placement.Map {
	next := *old
	next.Continues = old.Cluster // tells the remaining nodes of the old cluster to stop
	next.Epoch += epochGap       // stays above any epoch that the lost nodes may have reached
	next.Nodes, next.Shards = nil, nil
	for _, n := range old.Nodes {
		if !p.survives(n.ID) {
			continue
		}
		if n.State == placement.NodeDead {
			n.State = placement.NodeActive
		}
		next.Nodes = append(next.Nodes, n)
	}
	for _, r := range reports {
		for i := range r.Replicas {
			next.NextReplica = max(next.NextReplica, r.Replicas[i].Replica+1)
		}
	}
	for _, s := range p.Shards {
		next.Shards = append(next.Shards, placement.Shard{
			ID: s.ID, Slots: s.Slots, Leader: s.Node, Configured: next.Epoch,
			Replicas: []placement.Replica{{ID: next.NextReplica, Node: s.Node}},
		})
		next.NextReplica++
		next.NextShard = max(next.NextShard, s.ID+1)
	}
	// The new cluster id is a hash of the whole plan, including this map, so it is computed last.
	next.Cluster = 0
	p.Map = &next
	next.Cluster = p.newClusterID()
	return p.Map
}

// newClusterID derives the id of the recovered cluster by hashing the rest of the plan. The same reports thus give the
// same id, while nodes that have applied different plans cannot talk to each other. The id is never zero.
func (p *Plan) newClusterID() katakv.ClusterID {
	encoded, err := json.Marshal(p)
	if err != nil {
		panic("BUG: a plan that cannot be encoded: " + err.Error())
	}
	sum := sha256.Sum256(encoded)
	return katakv.ClusterID(max(binary.BigEndian.Uint64(sum[:]), 1))
}

// Accept records the losses that an operator accepts. It returns an error if a loss is missing or unknown.
func (p *Plan) Accept(losses []Loss) error {
	for _, loss := range losses {
		if loss != LossWrites && loss != LossShard {
			return fmt.Errorf("unknown kind of data loss %q: use %s or %s", loss, LossWrites, LossShard)
		}
	}
	p.Accepted = append([]Loss{}, losses...)
	return p.checkAccepted()
}

// checkAccepted returns an error if the recovery plan causes a kind of data loss that the operator has not accepted.
func (p *Plan) checkAccepted() error {
	for _, loss := range p.Needs() {
		if !slices.Contains(p.Accepted, loss) {
			return fmt.Errorf("the plan loses data that you did not accept: %s", loss)
		}
	}
	return nil
}

// Validate returns an error if a plan that was read from a file cannot be applied.
func (p *Plan) Validate() error {
	if p.Version != Version {
		return fmt.Errorf("the plan has version %d, expected %d: apply it with the release that created it",
			p.Version, Version)
	}
	if p.Map == nil || p.Old == 0 || p.Map.Cluster == 0 || p.Map.Cluster == p.Old ||
		len(p.Shards) != len(p.Map.Shards) {
		return fmt.Errorf("the plan is incomplete: make another one")
	}
	if err := p.Map.Validate(); err != nil {
		return err
	}
	return p.checkAccepted()
}

// LastEpoch returns the epoch of the newest map of the old cluster that survives.
func (p *Plan) LastEpoch() katakv.Epoch { return p.Map.Epoch - epochGap }
