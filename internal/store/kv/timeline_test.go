package kv_test

import (
	"errors"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// elected is a replica of shard 1 whose leaders come and go.
type elected struct {
	t *testing.T
	e engine.Engine
	w *kv.Writer
	m *kv.ShardState
}

func newElected(t *testing.T) *elected {
	e := engine.NewMemory()
	return &elected{t: t, e: e, w: kv.NewWriter(e), m: makeReplica(t, e, 1, every())}
}

// snapshot returns another replica with the same state.
func (s *elected) snapshot() *elected {
	s.t.Helper()
	e := engine.NewMemory()
	if _, err := install(e, every(), chunks(s.t, s.e, 1000)); err != nil {
		s.t.Fatal(err)
	}
	return &elected{t: s.t, e: e, w: kv.NewWriter(e), m: openState(s.t, e, 1)}
}

func (s *elected) applyIn(term katakv.Term, data []byte) {
	s.t.Helper()
	_, err := s.w.Apply(s.m, s.m.Meta().Applied+1, term, data)
	if err := errors.Join(err, s.w.Commit()); err != nil {
		s.t.Fatal(err)
	}
}

// elect applies the empty entry of a new leader.
func (s *elected) elect() { s.applyIn(s.m.Meta().AppliedTerm+1, nil) }

func (s *elected) start(id katakv.TimelineID) {
	s.applyIn(s.m.Meta().AppliedTerm, history.TimelineEntry(s.m.Meta().Slots, id, 5))
}

func (s *elected) write(key string) {
	data, _ := evaluate(s.t, kv.NewEvaluator(s.e, s.m), s.m.Meta().Applied+1, noon, set(key, "v"))
	s.applyIn(s.m.Meta().AppliedTerm, data)
}

func (s *elected) ask(from katakv.Index, id katakv.TimelineID) (cdc.Page, error) {
	q := cdc.Query{
		Shard: s.m.Shard(), From: from, Timelines: true, Timeline: id, MaxBytes: 1 << 20, Database: cdc.AllDatabases,
	}
	op := q.Operation()
	reply := s.m.Read(s.e, &op)
	if reply.Err != nil {
		return cdc.Page{}, reply.Err
	}
	return cdc.DecodePage(&reply)
}

// tip returns the position after everything that is applied.
func (s *elected) tip() cdc.Page {
	s.t.Helper()
	page, err := s.ask(0, 0)
	if err != nil || !page.Kept {
		s.t.Fatalf("no position: %+v, %v", page, err)
	}
	return page
}

// keysAfter returns the keys that have changed after a position, "foreign" or "gone".
func (s *elected) keysAfter(p cdc.Page) (keys string) {
	s.t.Helper()
	for {
		page, err := s.ask(p.Next, p.Timeline)
		switch {
		case err != nil:
			s.t.Fatal(err)
		case page.Foreign:
			return "foreign"
		case !page.Kept:
			return "gone"
		case page.Next == p.Next:
			return keys
		}
		if err := page.Changes.Each(func(c *cdc.KeyChange) bool { keys += string(c.Key); return true }); err != nil {
			s.t.Fatal(err)
		}
		p = page
	}
}

// The same indexes and terms are used twice. Positions after the snapshot are foreign at each step of the second use,
// including the one that points at the new leader's empty entry.
func TestPositionsOfAnAbandonedTimeline(t *testing.T) {
	first := newElected(t)
	first.start(1)
	first.write("a")
	common, second := first.tip(), first.snapshot()
	var abandoned []cdc.Page
	for i := range 4 {
		if i == 2 {
			first.elect()
			first.start(1 << 63)
		}
		first.write("b")
		abandoned = append(abandoned, first.tip())
	}
	if got := first.keysAfter(common); got != "bbbb" {
		t.Errorf("after an election: got %q", got)
	}
	steps := []func(){second.elect, second.elect, func() { second.start(3) }}
	for range 6 {
		steps = append(steps, func() { second.write("c") })
	}
	for i, step := range steps {
		step()
		for _, p := range abandoned {
			if got := second.keysAfter(p); got != "foreign" {
				t.Errorf("step %d, position %d of timeline %v: got %q", i, p.Next, p.Timeline, got)
			}
		}
	}
	if got := second.keysAfter(common); got != "cccccc" {
		t.Errorf("from before the snapshot: got %q", got)
	}
	second.applyIn(second.m.Meta().AppliedTerm, history.ControlEntry(every(), second.m.Meta().Applied, 5))
	if old, other := second.keysAfter(common), second.keysAfter(abandoned[0]); old != "gone" || other != "foreign" {
		t.Errorf("after a trim: got %q and %q", old, other)
	}
}

func TestChangesWaitForTheirTimeline(t *testing.T) {
	s := newElected(t)
	changeHistory(t, s.w, s.m, 1) // as below feature level 11
	old := s.tip()
	s.write("a")
	s.start(1)
	before := s.tip()
	s.elect()
	if got := s.keysAfter(before); got != "" {
		t.Errorf("an idle shard without a timeline: got %q", got)
	}
	s.write("b")
	if _, err := s.ask(before.Next, before.Timeline); !errors.Is(err, &katakv.Error{Code: katakv.CodeTryAgain}) {
		t.Errorf("a change without a timeline: got %v", err)
	}
	s.start(2)
	if got := s.keysAfter(old); got != "ab" || old.Timeline != 0 {
		t.Errorf("from timeline %v: got %q", old.Timeline, got)
	}
	s.applyIn(s.m.Meta().AppliedTerm, splitAt(9000, s.m.Meta().Replica).Entry(every()))
	s.m = openState(t, s.e, 7)
	if page, err := s.ask(0, 0); err != nil || page.Timeline != 0 {
		t.Errorf("a new shard: got %+v, %v", page, err)
	}
	s.elect()
	if page, err := s.ask(0, 0); err != nil || page.Kept {
		t.Errorf("a new shard gives positions before it has a timeline: %+v, %v", page, err)
	}
}

func TestOldTimelinesAreForgotten(t *testing.T) {
	s := newElected(t)
	s.start(1)
	oldest := s.tip()
	var recent cdc.Page
	for id := katakv.TimelineID(2); id < 1030; id++ {
		s.elect()
		if s.start(id); id == 10 {
			recent = s.tip()
		}
	}
	s.write("a")
	if old, kept := s.keysAfter(oldest), s.keysAfter(recent); old != "gone" || kept != "a" {
		t.Errorf("got %q and %q", old, kept)
	}
}
