package liveness_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// grantor is node 1 in boot 7, which gives lease grants to node 2.
type grantor struct {
	t     *testing.T
	watch *liveness.Watch
}

func newGrantor(t *testing.T, firm bool) *grantor {
	w := liveness.New(liveness.Config{Boot: 7, Firm: firm})
	w.SetPeers(0, []katakv.NodeID{2}, []katakv.NodeID{2})
	return &grantor{t: t, watch: w}
}

// probe lets a probe of node 2 arrive and returns the answer.
func (p *grantor) probe(now time.Duration, boot katakv.BootID) *wire.ProbeAnswer {
	p.t.Helper()
	p.watch.Probe(now, 2, &wire.Probe{Boot: boot, Sent: 42})
	for _, f := range p.effects().Frames {
		if answer, ok := f.Message.(*wire.ProbeAnswer); ok && f.To == 2 {
			return answer
		}
	}
	return nil
}

func (p *grantor) effects() liveness.Effects { return p.watch.Effects() }

// holds lets something happen and wants what the cores are told.
func (p *grantor) holds(do func(), want ...liveness.GrantChange) {
	p.t.Helper()
	p.effects()
	do()
	if got := p.effects().GrantChanges; !slices.Equal(got, want) {
		p.t.Errorf("the cores are told %v, want %v", got, want)
	}
}

// idle lets time pass without any probe, and wants nothing to be told to the cores before its end.
func (p *grantor) idle(from, to time.Duration) {
	p.t.Helper()
	for now := from; now < to; now = p.watch.Next() {
		p.holds(func() { p.watch.Tick(now) })
	}
}

func series(count uint64) wire.GrantSeries { return wire.GrantSeries{Boot: 7, Count: count} }

func TestEachProbeRenewsTheGrant(t *testing.T) {
	p := newGrantor(t, true)
	want := wire.ProbeAnswer{Series: series(1), Boot: 3, Sent: 42, Grant: liveness.FirmGrant}
	p.holds(func() { p.watch.Probe(10, 2, &wire.Probe{Boot: 3, Sent: 42}) }, liveness.GrantChange{Node: 2, Series: series(1)})
	late := 10 + liveness.DefaultTimeout - 1
	if got := p.probe(late, 3); *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
	p.watch.Tick(late) // not paused in the tests of what follows
	p.holds(func() { p.watch.Tick(10 + liveness.DefaultTimeout) })
	end := late + liveness.DefaultTimeout
	p.idle(late, end)
	p.holds(func() { p.watch.Tick(end) }, liveness.GrantChange{Node: 2, Suspect: true})
	if got := p.probe(end, 3); got.Series != series(2) {
		t.Errorf("after the end of a grant: series %v, want a new one", got.Series)
	}
}

func TestSeriesEndsBeforeALateProbeIsAnswered(t *testing.T) {
	p := newGrantor(t, true)
	p.probe(0, 3)
	p.holds(func() { p.watch.Probe(liveness.DefaultTimeout, 2, &wire.Probe{Boot: 3}) },
		liveness.GrantChange{Node: 2}, liveness.GrantChange{Node: 2, Series: series(2)})
}

func TestRefusalEndsAGrantAfterItsFirmPeriod(t *testing.T) {
	p := newGrantor(t, true)
	p.probe(0, 3)
	p.holds(func() { p.watch.Refused(1, 2) })
	p.idle(1, liveness.FirmGrant)
	p.holds(func() { p.watch.Tick(liveness.FirmGrant) }, liveness.GrantChange{Node: 2, Suspect: true})

	at := liveness.FirmGrant + 10
	p.probe(at, 3)
	p.holds(func() { p.watch.Refused(at+1, 2) })
	p.probe(at+2, 3) // it lives all the same
	p.idle(at+2, at+2+liveness.DefaultTimeout)

	at += 3 + liveness.DefaultTimeout
	p.probe(at, 3)
	p.idle(at, at+liveness.FirmGrant)
	p.holds(func() { p.watch.Refused(at+liveness.FirmGrant, 2) }, liveness.GrantChange{Node: 2, Suspect: true})
}

func TestOnlyRecurringDelaysExtendTheTimeout(t *testing.T) {
	const ms, usual = time.Millisecond, liveness.DefaultTimeout
	often := func(delay time.Duration, then ...time.Duration) []time.Duration {
		return append(slices.Repeat([]time.Duration{delay}, 6), then...)
	}
	for _, c := range []struct {
		name   string
		delays []time.Duration
		want   time.Duration
	}{
		{"a short pause", []time.Duration{300 * ms}, usual},
		{"a pause just below the timeout", []time.Duration{usual - 1}, usual},
		{"a short and a long pause", []time.Duration{300 * ms, 2000 * ms}, usual},
		{"five pauses", []time.Duration{300 * ms, 2000 * ms, 800 * ms, 200 * ms, 1000 * ms}, usual},
		{"pauses amid jitter", often(50*ms, 300*ms, 2000*ms), usual},
		{"throttled", often(100 * ms), usual},
		{"busy", often(100*ms, 250*ms), 6 * 250 * ms},
		{"busy and paused", often(100*ms, 2000*ms), 6 * 300 * ms},
		{"starved", often(200 * ms), 6 * 200 * ms},
		{"starved, with an outlier", often(200*ms, 800*ms), 6 * 800 * ms},
		{"starved beyond the limit", often(200*ms, 2000*ms), 10 * time.Second},
		{"starved from one moment to the next", often(1000 * ms), 6 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newGrantor(t, true)
			now := time.Duration(1)
			wants := func(timeout time.Duration) {
				t.Helper()
				p.probe(now, 3)
				p.idle(now, now+timeout)
				now += timeout
				p.holds(func() { p.watch.Tick(now) }, liveness.GrantChange{Node: 2, Suspect: true})
			}
			p.watch.Tick(now)
			for _, late := range c.delays {
				now = p.watch.Next() + late
				p.watch.Tick(now)
			}
			if got, want := p.watch.Delay(), slices.Max(c.delays); got != want {
				t.Errorf("the longest delay is %v, want %v", got, want)
			}
			wants(c.want)
			p.idle(now, now+20*time.Second)
			now += 20 * time.Second
			wants(usual) // the delays are forgotten
		})
	}
}

func TestOnlyANewBootEndsAFirmGrant(t *testing.T) {
	p := newGrantor(t, true)
	p.probe(0, 3)
	p.holds(func() { p.watch.Refused(1, 2) })
	p.holds(func() { p.watch.Probe(2, 2, &wire.Probe{Boot: 4}) },
		liveness.GrantChange{Node: 2, Suspect: true}, liveness.GrantChange{Node: 2, Series: series(2)})
	if got := p.probe(3, 3); got != nil {
		t.Errorf("the probe of a process that has ended is answered: %v", got)
	}
}

func TestRefusalEndsAGrantThatIsNotFirm(t *testing.T) {
	p := newGrantor(t, false)
	if got := p.probe(0, 3); got.Grant != 0 {
		t.Errorf("a lease may rest on a grant that is not firm for %v", got.Grant)
	}
	p.holds(func() { p.watch.Refused(1, 2) }, liveness.GrantChange{Node: 2, Suspect: true})
}

func TestPausedProcessSuspectsLater(t *testing.T) {
	p := newGrantor(t, true)
	p.watch.Tick(1)
	p.probe(1, 3)
	after := 10 * time.Second
	p.holds(func() { p.watch.Tick(after) }, liveness.GrantChange{Node: 2})
	if next := p.watch.Next(); next > after+liveness.ProbeInterval {
		t.Errorf("the next tick is at %v, later than the next probe", next)
	}
	p.holds(func() { p.watch.Tick(after + 40*time.Millisecond) })
	p.holds(func() { p.watch.Tick(after + 60*time.Millisecond) }, liveness.GrantChange{Node: 2, Suspect: true})

	p.probe(after+61*time.Millisecond, 3)
	after += 10 * time.Second
	p.holds(func() { p.watch.Tick(after) }, liveness.GrantChange{Node: 2})
	p.holds(func() { p.watch.Tick(after + 100*time.Millisecond) }, liveness.GrantChange{Node: 2, Suspect: true}) // late again

	p.probe(after+101*time.Millisecond, 3)
	p.holds(func() { p.watch.Tick(2 * after) }, liveness.GrantChange{Node: 2})
	p.probe(2*after+time.Millisecond, 3) // it had waited: node 2 lives
	p.holds(func() { p.watch.Tick(2*after + 60*time.Millisecond) })
}

func TestLeasesCountFromTheProbe(t *testing.T) {
	p := newGrantor(t, true)
	answer := func(now, sent time.Duration, s wire.GrantSeries, grant time.Duration) {
		p.watch.Answer(now, 2, &wire.ProbeAnswer{Series: s, Boot: 7, Sent: sent, Grant: grant})
	}
	want := func(s wire.GrantSeries, until time.Duration) {
		t.Helper()
		if got := p.watch.Grants()[2]; got != (replica.Grant{Series: s, Until: until}) {
			t.Errorf("got %v, want %v until %v", got, s, until)
		}
	}
	const length = 138 * time.Millisecond // by a clock that differs by 1/100 from one that counts 140
	first, second := wire.GrantSeries{Boot: 5, Count: 1}, wire.GrantSeries{Boot: 5, Count: 2}
	answer(time.Second, 100, first, liveness.FirmGrant)
	want(first, 100+length)
	answer(time.Second, 90, first, liveness.FirmGrant) // late
	want(first, 100+length)
	answer(time.Second, 300, first, time.Hour) // longer than any that this program gives
	want(first, 300+length)
	answer(time.Second, 200, second, liveness.FirmGrant)
	want(second, 200+length)
	answer(time.Second, 400, first, liveness.FirmGrant) // of a series that is over
	want(second, 200+length)
	answer(time.Second, 500, second, 0) // not firm
	want(second, 200+length)
}
