package core_test

import (
	"testing"

	"github.com/katakv/katakv/internal/raft/core"
)

// Every member keeps the log entries that another one lacks, since it may have to lead; and few that all have.
func TestWindowsHoldWhatSomebodyLacks(t *testing.T) {
	const budget, writes = 256 << 10, 400
	h := newHarness(t, 3, 1, func(cfg *core.Config) { cfg.WindowBytes = budget })
	h.elect()
	leader := h.leader(1)
	other, behind := (leader+1)%3, (leader+2)%3
	write := func(among ...int) (held [3]int) {
		for range writes {
			h.cores[leader].Submit(h.request(1, "incr"))
			for _, i := range among {
				h.cores[i].Tick()
			}
			h.talk(among...)
		}
		for i, c := range h.cores {
			for _, s := range c.Status() {
				if s.Shard == 1 {
					held[i] = s.WindowBytes
				}
			}
		}
		return held
	}
	const few, all = budget / 16, writes * 160 // an entry takes 160 bytes besides its data
	if held := write(0, 1, 2); max(held[0], held[1], held[2]) > few {
		t.Errorf("the members hold %v bytes of entries that all have, want %d at most", held, few)
	}
	if held := write(leader, other); min(held[leader], held[other]) < all {
		t.Errorf("the members hold %v bytes while number %d lacks %d", held, behind, all)
	}
	if held := write(0, 1, 2); max(held[0], held[1], held[2]) > few || len(h.sends[leader]) > 0 {
		t.Errorf("after %d snapshots the members hold %v bytes, want none and %d at most", len(h.sends[leader]), held, few)
	}
}
