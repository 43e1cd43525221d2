package archiver

import (
	"cmp"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Progress is the archive's lag and health for the shards that a node leads.
type Progress struct {
	// Complete is until when the archive has all of their changes.
	Complete time.Time
	// Problem is what keeps the archive from catching up; empty: no problem is known.
	Problem string
	// Transient is set if the problem ends by itself shortly, provided that the store answers.
	Transient bool
	// Losses counts how often objects were found to have disappeared from the store.
	Losses int64
}

// Progress returns the archive's lag and health for the shards that this node leads. Complete is that of the shard that
// is farthest behind. Problem is the first of these that applies: the error of the failing shard that is farthest
// behind, a recent loss of objects, an unfinished first listing of the store, or missing base copies.
func (a *Archiver) Progress() Progress {
	p, failed, unknown, uncopied := Progress{Complete: clock.Wall()}, time.Time{}, 0, 0
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.mu.shards {
		if s.complete.Before(p.Complete) {
			p.Complete = s.complete
		}
		switch {
		case !s.loaded:
			unknown++
		case !s.restorable():
			uncopied++
		}
		err := cmp.Or(s.writeProblem, s.checkProblem)
		if err == nil && !s.restorable() { // a failed copy matters only if no older one is usable
			err = s.copyProblem
		}
		if err != nil && (p.Problem == "" || s.complete.Before(failed)) {
			failed, p.Problem = s.complete, archive.Cause(err)
		}
	}
	loss := a.mu.loss
	lost := a.now() < loss.until
	if p.Losses = loss.count; lost && loss.whole.Before(p.Complete) {
		p.Complete = loss.whole
	}
	switch {
	case p.Problem != "":
	case lost:
		p.Problem = problemLost
	case unknown > 0 || a.mu.shards == nil:
		p.Problem, p.Transient = "it is listing the archive's contents", true
	case uncopied > 0:
		p.Problem = fmt.Sprintf("%d of its %d shards must still be copied", uncopied, len(a.mu.shards))
	}
	return p
}

// recordFirstMissing lowers s.complete to the time of the oldest change that the archive lacks. It is for a shard that
// the node has just begun to lead, whose previous leader may have left changes unarchived. If the store could not be
// listed, the whole history of the shard counts as missing.
func (a *Archiver) recordFirstMissing(s *shard) {
	endRead := a.beginRead()
	defer endRead()
	view := a.cfg.Source.View()
	if view == nil {
		return
	}
	defer func() { _ = view.Close() }() // it was only read
	meta, err := layout.ReadMeta(view, s.id)
	if err != nil {
		return // then nothing can be archived either, and that is reported
	}
	a.mu.Lock()
	next := s.next
	a.mu.Unlock()
	made, err := history.FirstTime(view, s.id, max(next, meta.History.From))
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil && !made.IsZero() && made.Before(s.complete) {
		s.complete = made
	}
}
