package client

import (
	"slices"

	"github.com/katakv/katakv"
)

// routes are the client's copy of the cluster map: which nodes hold which slots. They are immutable.
type routes struct {
	epoch  katakv.Epoch
	ranges []SlotRange // ascending, covering every slot
	addrs  []string    // of every node, ascending
}

func newRoutes(epoch katakv.Epoch, ranges []SlotRange) *routes {
	slices.SortFunc(ranges, func(a, b SlotRange) int { return int(a.First) - int(b.First) })
	r := &routes{epoch: epoch, ranges: ranges}
	r.collectAddrs()
	return r
}

// collectAddrs rebuilds addrs, the sorted and distinct addresses of all nodes, from the slot ranges.
func (r *routes) collectAddrs() {
	r.addrs = nil
	for i := range r.ranges {
		r.addrs = append(append(r.addrs, r.ranges[i].Leader), r.ranges[i].Followers...)
	}
	slices.Sort(r.addrs)
	r.addrs = slices.Compact(r.addrs)
}

// find returns the index of the range that contains a slot.
func (r *routes) find(slot katakv.Slot) int {
	i, _ := slices.BinarySearchFunc(r.ranges, slot,
		func(s SlotRange, slot katakv.Slot) int { return int(s.Last) - int(slot) })
	return i
}

// withLeader returns the routes after a MOVED redirect: addr leads the range that contains the slot, and the former
// leader is listed as a follower. It returns a copy, because other goroutines read the routes without a lock.
func (r *routes) withLeader(slot katakv.Slot, addr string) *routes {
	i := r.find(slot)
	was := r.ranges[i]
	if was.Leader == addr {
		return r
	}
	learned := *r
	learned.ranges = slices.Clone(r.ranges)
	others := []string{was.Leader}
	for _, follower := range was.Followers {
		if follower != addr {
			others = append(others, follower)
		}
	}
	learned.ranges[i] = SlotRange{First: was.First, Last: was.Last, Leader: addr, Followers: others}
	learned.collectAddrs()
	return &learned
}

// replica returns the n-th of the nodes that hold the slots; the leader is number 0.
func (s *SlotRange) replica(n int) string {
	if n == 0 {
		return s.Leader
	}
	return s.Followers[n-1]
}
