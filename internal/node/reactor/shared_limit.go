package reactor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/quota"
)

// usageInterval is the least time between two gossips that only report new sizes of shards. A limit that shards on
// several nodes share may be exceeded by what clients write in about that time.
const usageInterval = 100 * time.Millisecond

// usages are the sizes of the shards, if all databases share a limit.
type usages struct {
	// shards are those that this node leads, and own their sizes.
	shards []katakv.ShardID
	own    []quota.Usage
	// all adds those of other nodes. It is replaced, never changed; nil: it is outdated.
	all []quota.Usage
	// unsent is set if own has changed since sentAt, when it was last gossiped.
	unsent bool
	sentAt time.Duration
}

// takeDue reports whether the sizes must be gossiped now.
func (u *usages) takeDue(now time.Duration) bool {
	if !u.unsent || now-u.sentAt < usageInterval {
		return false
	}
	u.unsent, u.sentAt = false, now
	return true
}

// recordUsages stores the sizes that the leaders on this node report for their shards, to enforce a memory limit that
// all shards share. An empty report removes the shard. Any change invalidates the cached list of all shards, and
// schedules gossip if there are other nodes.
func (m *Reactor) recordUsages(reports []replica.DatabaseSizes) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	u := &m.usages
	for i := range reports {
		r := &reports[i]
		at, known := slices.BinarySearch(u.shards, r.Shard)
		switch empty := len(r.Usage.Databases) == 0; {
		case empty && !known:
			continue
		case empty:
			u.shards, u.own = slices.Delete(u.shards, at, at+1), slices.Delete(u.own, at, at+1)
		case known:
			u.own[at] = r.Usage
		default:
			u.shards, u.own = slices.Insert(u.shards, at, r.Shard), slices.Insert(u.own, at, r.Usage)
		}
		u.all, u.unsent = nil, len(m.router.Topology().Map.Nodes) > 1
	}
}

// allUsages returns the known sizes of all shards, from local leaders and from gossip, so that cores can evict keys for
// a shared memory limit. The result is cached and must not be modified. A slot never counts twice, which would evict
// too much: the reports of a former leader, and those from before a split, are left out.
func (m *Reactor) allUsages() []quota.Usage {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	u, t := &m.usages, m.router.Topology()
	if u.all != nil || t.Map == nil {
		return u.all
	}
	u.all = make([]quota.Usage, 0, len(t.Map.Shards))
	add := func(next quota.Usage) {
		if !slices.ContainsFunc(u.all, func(other quota.Usage) bool { return other.Overlaps(next.Slots) }) {
			u.all = append(u.all, next)
		}
	}
	for _, own := range u.own {
		add(own)
	}
	for i := range t.Map.Nodes {
		if g := m.lastGossip[t.Map.Nodes[i].ID]; g != nil {
			for _, reported := range g.Usages {
				if _, leader := t.ShardAt(reported.Slots.First); leader == t.Map.Nodes[i].ID {
					add(reported)
				}
			}
		}
	}
	return u.all
}
