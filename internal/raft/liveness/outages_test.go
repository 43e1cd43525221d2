package liveness_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
)

func TestOutages(t *testing.T) {
	// In a phase, some peers answer in a boot for longer than the timeout.
	type phase struct {
		boot      katakv.BootID
		answering []katakv.NodeID
	}
	both, second, third, none := phase{1, []katakv.NodeID{2, 3}}, phase{1, []katakv.NodeID{2}}, phase{1, []katakv.NodeID{3}}, phase{}
	for _, tc := range []struct {
		name   string
		phases []phase
		want   liveness.Outages
	}{
		{"cut off", []phase{both, none}, liveness.Outages{Ongoing: true}},
		{"cut off twice", []phase{both, none, both, none, both}, liveness.Outages{Count: 2}},
		{"the peers return in turn", []phase{both, none, second, both, second, both}, liveness.Outages{Count: 1}},
		{"one peer at a time", []phase{both, second, both, third, both}, liveness.Outages{}},
		{"one peer is dead and the other flaps", []phase{both, none, second, none, second}, liveness.Outages{}},
		{"the peers start late", []phase{none, both}, liveness.Outages{}},
		{"the peers restart", []phase{both, none, {2, both.answering}, none, {3, both.answering}}, liveness.Outages{}},
	} {
		p := newPair(t)
		for _, ph := range tc.phases {
			for range 2 * liveness.DefaultTimeout / liveness.ProbeInterval {
				p.tick(ph.boot, ph.answering...)
			}
		}
		if got := p.watch.Outages(); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
