package feed

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// StopAt makes the reader leave out changes after a cut, which must not be before its position.
func (r *Reader) StopAt(cut consistentcut.Cut) {
	r.until = make(map[katakv.ShardID]katakv.Index, len(cut.Shards))
	for _, p := range cut.Shards {
		r.until[p.Shard] = p.Index
	}
}

// clip truncates a page of one shard's changes after the log index last, for a reader that stops at a cut. from is the
// position at which the page was read. The page's end never moves before from, so that the reader does not go
// backwards.
func clip(page *cdc.Page, from session.Place, last katakv.Index) {
	if page.Next <= last+1 {
		return
	}
	if page.Next = last + 1; page.Next <= from.Next {
		page.Next, page.Timeline = from.Next, from.Timeline
	}
	for rest := page.Changes; len(rest) > 0; {
		c, after, err := rest.Next()
		if err != nil { // whoever decodes the page reports it
			return
		}
		if c.Index > last {
			page.Changes = page.Changes[:len(page.Changes)-len(rest)]
			return
		}
		rest = after
	}
}

// BeginAt sets the position to just after a cut, a consistent point of all shards, and makes the reader stop there
// until [Reader.StopAt] names a later cut. A cut has only log indexes, so BeginAt asks each shard for the timeline of
// its index. As with [Reader.Begin], a retry may succeed after katakv.CodeTryAgain.
func (r *Reader) BeginAt(c Cluster, cut consistentcut.Cut) *katakv.Error {
	position := session.Position{}
	for i, answer := range c.Ask(cut.Locate(), katakv.Consistency{}) {
		page, err := changesIn(&answer.Reply)
		if err != nil {
			return err
		}
		if !page.Kept {
			return katakv.Errorf(katakv.CodeTryAgain, "%v has not started its timeline yet", cut.Shards[i].Shard)
		}
		position[cut.Shards[i].Shard] = session.Place{Next: cut.Shards[i].Index + 1, Timeline: page.Timeline}
	}
	r.Position = position
	r.StopAt(cut)
	return nil
}
