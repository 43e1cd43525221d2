package node

import (
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
)

// lostSlots remembers when this node last lost the leadership of slots. It has at most one entry for each range that a
// shard has ever had.
type lostSlots struct {
	mu sync.Mutex
	at map[slot.Range]time.Duration
}

// record notes the slots that this node leads in one view, and not in the next.
func (l *lostSlots) record(before, next *router.Topology) {
	for i, leader := range before.Leaders {
		slots := before.Map.Shards[i].Slots
		if leader != before.Self || slots == nil {
			continue
		}
		for first := int(slots.First); first <= int(slots.Last); { // the shard may have been split
			shard, successor := next.ShardAt(katakv.Slot(first))
			if successor != next.Self {
				l.add(*shard.Slots)
			}
			first = int(shard.Slots.Last) + 1
		}
	}
}

func (l *lostSlots) add(slots slot.Range) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil {
		l.at = make(map[slot.Range]time.Duration)
	}
	l.at[slots] = clock.Monotonic()
}

// SlotsLostFor returns the slots whose leadership this node has lost within a duration, in any order.
func (n *Node) SlotsLostFor(d time.Duration) (lost []slot.Range) {
	n.lostSlots.mu.Lock()
	defer n.lostSlots.mu.Unlock()
	since := clock.Monotonic() - d
	for slots, at := range n.lostSlots.at {
		if at >= since {
			lost = append(lost, slots)
		}
	}
	return lost
}
