package standby_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/store/command"
)

// TestHandover reverses a pair. The old primary needs a base copy only if it was opened in between.
func TestHandover(t *testing.T) {
	for _, reopened := range []bool{false, true} {
		p, back := newPair(t, 2, 3), newPair(t, 1, 1)
		back.primary, back.standby, back.link.By = p.standby, p.primary, p.primary.m.Cluster
		p.primary.do("rpush", "list", strings.Repeat("v", 20_000), "b")
		p.catchUp()
		p.primary.do("pexpire", "list", 1000)
		p.primary.m.Settings.ReadOnly = true
		frozen, err := standby.Freeze(back, asSource{p.primary, p.between})
		must(t, err)
		handOver := func() (standby.State, error) {
			return standby.HandOver(p, asSource{p.standby, p.between}, p.link, &frozen)
		}
		if _, err := handOver(); err == nil {
			t.Fatal("a standby that lacks the last write was promoted")
		}
		p.catchUp()
		state, err := handOver()
		must(t, err)
		p.standby.execute(command.New("persist", []byte("list")))
		if p.primary.now += 5000; reopened {
			must(t, standby.Thaw(back))
		}
		if p.primary.sweep(); strings.Contains(p.primary.content(), "list") == reopened {
			t.Errorf("reopened %v: after its TTL, the old primary has %q", reopened, p.primary.content())
		}
		_, err = standby.Freeze(back, asSource{p.primary, p.between})
		must(t, err)

		role, demotion := state.Role(p.link), standby.Demotion{Follow: back.link.Follow, Lossless: true}
		if _, err := standby.PrepareDemotion(back, demotion, &role); (err != nil) != reopened {
			t.Errorf("reopened %v: a lossless demotion returns %v", reopened, err)
		}
		demotion.Lossless = false
		baseCopy, err := standby.PrepareDemotion(back, demotion, &role)
		must(t, err)
		back.restart()
		if back.wantSynced(); baseCopy != reopened || (back.sent > 20_000) != reopened {
			t.Errorf("reopened %v: base copy %v, %d bytes sent", reopened, baseCopy, back.sent)
		}
	}
}

// TestHandoverCopiesOwnStreams promotes a standby that has filled a stream of changes, which its primary lacks.
func TestHandoverCopiesOwnStreams(t *testing.T) {
	p, back := newPair(t, 2, 3), newPair(t, 1, 1)
	back.primary, back.standby, back.link.By = p.standby, p.primary, p.primary.m.Cluster
	p.primary.m.Settings.ReadOnly, p.standby.m.Settings.FeedStreams = true, "changes"
	frozen, err := standby.Freeze(back, asSource{p.primary, p.between})
	must(t, err)
	p.catchUp()
	p.standby.do("xadd", "changes", "*", "event", "gap")
	state, err := standby.HandOver(p, asSource{p.standby, p.between}, p.link, &frozen)
	must(t, err)
	_, err = standby.PrepareDemotion(back, standby.Demotion{Follow: back.link.Follow}, new(state.Role(p.link)))
	must(t, err)
	back.restart()
	back.wantSynced()
}
