package fanout

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// twoPorts are the cluster ports of two nodes. Node 2 may lose the slots moved.
type twoPorts struct {
	hubs     [2]*activity.Hub
	coverage [2]*Coverage
	lostAt   time.Time
	cut      bool
}

var moved = []slot.Range{{First: 0, Last: 99}}

type nodeView struct {
	activity.Shards
	self katakv.NodeID
}

func (v nodeView) Topology() *router.Topology {
	return &router.Topology{Self: v.self, Map: &placement.Map{Nodes: []placement.Node{{ID: 1}, {ID: 2}}}}
}

func (p *twoPorts) start(node katakv.NodeID) {
	send := func(to katakv.NodeID, m wire.Message) bool {
		if !p.cut {
			p.hubs[to-1].Receive(node, m.(*wire.Activity))
		}
		return true
	}
	lostFor := func(d time.Duration) []slot.Range {
		if node == 2 && time.Since(p.lostAt) <= d {
			return moved
		}
		return nil
	}
	p.hubs[node-1] = activity.New(activity.Config{Shards: nodeView{self: node}, Send: send})
	p.coverage[node-1] = NewCoverage(p.hubs[node-1], clock.Monotonic, lostFor)
}

// scan calls a node once a minute for a duration.
func (p *twoPorts) scan(node int, d time.Duration) {
	for range d / time.Minute {
		p.coverage[node-1].formerSlots(context.Background())
		time.Sleep(time.Minute) // real time: none, the caller is in a synctest bubble
	}
}

func (p *twoPorts) move() {
	p.lostAt = time.Now()
	time.Sleep(2 * leaderLag) // real time: none, the caller is in a synctest bubble
}

func TestCoverage(t *testing.T) {
	const short, long = time.Minute, 30 * time.Minute
	for name, test := range map[string]struct {
		before func(*twoPorts)
		want   []slot.Range
	}{
		"no move":                 {func(p *twoPorts) { p.scan(1, short) }, nil},
		"move before the pass":    {func(p *twoPorts) { p.move(); p.scan(1, short) }, nil},
		"move between masters":    {func(p *twoPorts) { p.scan(1, short); p.move() }, moved},
		"slow scan of the first":  {func(p *twoPorts) { p.scan(1, short); p.move(); p.scan(1, long) }, moved},
		"slow scan of the second": {func(p *twoPorts) { p.scan(1, short); p.move(); p.scan(2, long) }, moved},
		"move in an earlier pass": {func(p *twoPorts) { p.scan(2, short); p.move(); time.Sleep(listingGap) }, nil},
		"endless scans":           {func(p *twoPorts) { p.scan(2, short); p.move(); p.scan(2, maxPass) }, nil},
		"move to a new master":    {func(p *twoPorts) { p.start(1); p.move() }, moved},
		"silent peer":             {func(p *twoPorts) { p.move(); p.cut = true }, moved},
		"restart in the pass":     {func(p *twoPorts) { p.scan(1, short); p.start(2) }, []slot.Range{slot.All}},
		"restart before the pass": {func(p *twoPorts) { p.start(2); time.Sleep(short); p.scan(1, short) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := new(twoPorts)
				p.start(1)
				p.start(2)
				time.Sleep(24 * time.Hour)
				test.before(p)
				got := p.coverage[1].formerSlots(t.Context())
				if !slices.Equal(got, test.want) {
					t.Errorf("got %v, want %v", got, test.want)
				}
			})
		})
	}
}
