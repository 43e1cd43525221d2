package liveness_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// pair is node 1, which watches node 2 and node 3.
type pair struct {
	t     *testing.T
	watch *liveness.Watch
	now   time.Duration
}

func newPair(t *testing.T) *pair {
	w := liveness.New(liveness.Config{Boot: 7})
	w.SetPeers(0, []katakv.NodeID{3, 2}, []katakv.NodeID{3, 2})
	return &pair{t: t, watch: w}
}

// tick lets an interval pass, and answers the probes to some nodes in their boot.
func (p *pair) tick(boot katakv.BootID, answering ...katakv.NodeID) []liveness.Verdict {
	p.now += liveness.ProbeInterval
	p.watch.Tick(p.now)
	fx := p.watch.Effects()
	for _, f := range fx.Frames {
		probe := f.Message.(*wire.Probe)
		if probe.Boot != 7 {
			p.t.Errorf("a probe of boot %v, want 7", probe.Boot)
		}
		if slices.Contains(answering, f.To) {
			p.answer(p.now+time.Millisecond, f.To, boot, probe.Sent)
		}
	}
	return append(fx.Verdicts, p.watch.Effects().Verdicts...)
}

// answer lets a peer answer, in its boot, the probe that was sent at some time.
func (p *pair) answer(now time.Duration, from katakv.NodeID, boot katakv.BootID, sent time.Duration) {
	p.watch.Answer(now, from, &wire.ProbeAnswer{Series: wire.GrantSeries{Boot: boot, Count: 1}, Boot: 7, Sent: sent})
}

func (p *pair) want(got []liveness.Verdict, want ...liveness.Verdict) {
	p.t.Helper()
	if !slices.Equal(got, want) {
		p.t.Fatalf("at %v: got verdicts %v, want %v", p.now, got, want)
	}
}

func TestSilenceIsSuspicious(t *testing.T) {
	p := newPair(t)
	for range 20 {
		p.want(p.tick(1, 2, 3))
	}
	silent := p.now
	for p.now+liveness.ProbeInterval-silent <= liveness.DefaultTimeout {
		p.want(p.tick(1, 2))
	}
	p.want(p.tick(1, 2), liveness.Verdict{Node: 3, Suspect: true})
	p.want(p.tick(1, 2))
	p.want(p.tick(1, 2, 3), liveness.Verdict{Node: 3})
}

// TestAnswersFromBeforeACut: answers that were buffered in an interrupted connection do not show that the node receives
// this one's messages.
func TestAnswersFromBeforeACut(t *testing.T) {
	p := newPair(t)
	p.want(p.tick(1, 2, 3))
	for silent := p.now; p.now+liveness.ProbeInterval-silent <= liveness.DefaultTimeout; {
		p.want(p.tick(1, 2))
	}
	before := p.now
	p.want(p.tick(1, 2), liveness.Verdict{Node: 3, Suspect: true})
	p.answer(p.now, 3, 1, before)
	p.want(p.watch.Effects().Verdicts)
	p.want(p.tick(1, 2, 3), liveness.Verdict{Node: 3})
}

// TestSlowAnswersAreSignsOfLife: a node whose answers are always late is not suspected for ever.
func TestSlowAnswersAreSignsOfLife(t *testing.T) {
	const late = 2 * liveness.DefaultTimeout
	p := newPair(t)
	var verdicts []liveness.Verdict
	for p.now < 10*late {
		verdicts = append(verdicts, p.tick(1, 2)...)
		if sent := p.now - late; sent > 0 {
			p.answer(p.now, 3, 1, sent)
		}
	}
	p.want(verdicts, liveness.Verdict{Node: 3, Suspect: true}, liveness.Verdict{Node: 3})
}

func TestRefusedIsSuspiciousAtOnce(t *testing.T) {
	p := newPair(t)
	p.want(p.tick(1, 2, 3))
	before := p.now
	p.now += 10 * time.Millisecond
	p.watch.Refused(p.now, 2)
	p.watch.Refused(p.now, 9) // nobody we know
	p.want(p.watch.Effects().Verdicts, liveness.Verdict{Node: 2, Suspect: true})

	// An answer to a probe from before that is no sign of life now, one to a later probe is.
	p.answer(p.now, 2, 1, before)
	p.want(p.watch.Effects().Verdicts)
	p.want(p.tick(1, 2, 3), liveness.Verdict{Node: 2})
}

func TestNewBootEndsTheEarlierLife(t *testing.T) {
	p := newPair(t)
	p.want(p.tick(4, 2, 3))
	p.want(p.tick(5, 2), liveness.Verdict{Node: 2, Suspect: true}, liveness.Verdict{Node: 2})
	p.answer(p.now, 2, 4, p.now) // of the earlier run, late
	p.want(p.watch.Effects().Verdicts)
}

func TestAfterAPauseOfItsOwnNobodyIsSuspected(t *testing.T) {
	p := newPair(t)
	p.want(p.tick(1, 2, 3))
	p.now += 5 * time.Second
	p.want(p.tick(1))
	for silent := p.now; p.now+liveness.ProbeInterval-silent <= liveness.DefaultTimeout; {
		p.want(p.tick(1))
	}
	p.want(p.tick(1), liveness.Verdict{Node: 2, Suspect: true}, liveness.Verdict{Node: 3, Suspect: true})
}

func TestAnswersThatCannotBe(t *testing.T) {
	p := newPair(t)
	p.want(p.tick(1))
	p.watch.Refused(p.now, 2)
	p.want(p.watch.Effects().Verdicts, liveness.Verdict{Node: 2, Suspect: true})
	for _, sent := range []time.Duration{p.now + time.Hour, -1} {
		p.answer(p.now, 2, 1, sent)
	}
	p.answer(p.now, 9, 1, p.now)
	p.watch.Answer(p.now, 2, &wire.ProbeAnswer{Series: wire.GrantSeries{Boot: 1}, Boot: 6, Sent: p.now}) // to an earlier run
	p.want(p.watch.Effects().Verdicts)
}

func TestPeersComeAndGo(t *testing.T) {
	p := newPair(t)
	p.watch.Refused(p.now, 2)
	p.want(p.watch.Effects().Verdicts, liveness.Verdict{Node: 2, Suspect: true})
	for range 5 {
		p.want(p.tick(1, 3))
	}
	p.watch.SetPeers(p.now, []katakv.NodeID{2, 4}, []katakv.NodeID{2, 4})
	for since := p.now; p.now+liveness.ProbeInterval-since <= liveness.DefaultTimeout; {
		p.want(p.tick(1)) // 4 is new and has the whole timeout, 2 is suspected still
	}
	p.want(p.tick(1), liveness.Verdict{Node: 4, Suspect: true})
}

// A node that rests probes a third as often, and does not take itself for starved then.
func TestProbesAreRareWhileTheNodeRests(t *testing.T) {
	p := newPair(t)
	for _, step := range []struct {
		resting bool
		want    int
	}{{false, 30}, {true, 10}, {false, 30}} {
		p.watch.SetResting(step.resting)
		probes := 0
		for until := p.now + 30*liveness.ProbeInterval; p.now < until; p.now = p.watch.Next() {
			p.watch.Tick(p.now)
			if len(p.watch.Effects().Frames) > 0 {
				probes++
			}
		}
		if probes < step.want || probes > step.want+1 || p.watch.Delay() != 0 {
			t.Errorf("resting %v: %d probes, want %d; %v late, want 0", step.resting, probes, step.want, p.watch.Delay())
		}
	}
}
