package liveness_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// untold lets an interval pass in which both peers answer that they have some version, and returns who is to be told.
func (p *pair) untold(versions map[katakv.NodeID]uint64) []katakv.NodeID {
	p.now += liveness.ProbeInterval
	p.watch.Tick(p.now)
	for _, from := range []katakv.NodeID{2, 3} {
		p.watch.Answer(p.now, from, &wire.ProbeAnswer{
			Series: wire.GrantSeries{Boot: 1, Count: 1}, Boot: 7, Sent: p.now, GossipVersion: versions[from],
		})
	}
	return p.watch.Effects().SendGossipTo
}

func TestNewsIsToldUntilItIsConfirmed(t *testing.T) {
	p := newPair(t)
	if got := p.untold(map[katakv.NodeID]uint64{2: 4}); got != nil { // of an earlier run
		t.Errorf("%v are to be told, and there is nothing to tell", got)
	}
	p.watch.SetGossipVersion(p.now, 5, nil)
	if got := p.watch.Effects().SendGossipTo; !slices.Equal(got, []katakv.NodeID{2, 3}) {
		t.Errorf("%v are told at once, want everybody", got)
	}
	again := 0
	for range 20 {
		switch got := p.untold(map[katakv.NodeID]uint64{2: 5, 3: 4}); {
		case slices.Equal(got, []katakv.NodeID{3}):
			again++
		case got != nil:
			t.Errorf("%v are told again, want those alone who do not confirm", got)
		}
	}
	if again < 2 || again > 10 {
		t.Errorf("who does not confirm is told %d times within 20 probes", again)
	}
	for range 20 {
		if got := p.untold(map[katakv.NodeID]uint64{2: 5, 3: 5}); got != nil {
			t.Errorf("%v are told again although everybody knows", got)
		}
	}
}

func TestAnswersConfirmNews(t *testing.T) {
	p := newPair(t)
	confirms := func() uint64 {
		p.watch.Probe(p.now, 2, &wire.Probe{Boot: 1, Sent: 1})
		return p.watch.Effects().Frames[0].Message.(*wire.ProbeAnswer).GossipVersion
	}
	if got := confirms(); got != 0 {
		t.Errorf("confirms version %d of what was never heard", got)
	}
	p.watch.GossipReceived(2, 9)
	p.watch.GossipReceived(2, 8) // late
	p.watch.GossipReceived(4, 1) // nobody's
	if got := confirms(); got != 9 {
		t.Errorf("confirms version %d, want 9", got)
	}
}
