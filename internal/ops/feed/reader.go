package feed

import (
	"errors"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

const (
	// pageBytes is how much is read at a time, from all shards together. minShardBytes is the least for one shard.
	pageBytes, minShardBytes = 1 << 20, 16 << 10

	// CheckInterval is how often a Reader verifies that the replicas that it reads are up to date. If that fails for
	// patience, Read returns an error, so that the caller can switch to another node.
	CheckInterval, patience = 10 * time.Second, 30 * time.Second
)

// ErrGone means that the changes after the position are no longer retained.
var ErrGone = errors.New("the changes after this position are no longer retained")

// ErrAbandoned means that the position is on a timeline that the cluster has abandoned: the reader has seen changes
// that a rollback has undone.
var ErrAbandoned = errors.New("this position is on an abandoned timeline")

var errShardUnknown = katakv.Errorf(katakv.CodeTryAgain, "this node does not know all shards yet: ask another")

// Cluster executes operations.
type Cluster interface {
	// Ask executes operations and returns their answers, in order. Reads are answered by any replica that level allows.
	Ask(operations []command.Operation, level katakv.Consistency) []Answer
}

// Answer is the reply to an operation, and the index that the shard had applied.
type Answer struct {
	Reply command.Reply
	Index katakv.Index
}

// Page has some changes of a shard.
type Page struct {
	Shard katakv.ShardID
	cdc.Page
}

// place returns the feed position in the page's shard at which the log index next is read next.
func (p *Page) place(next katakv.Index) session.Place {
	return session.Place{Next: next, Timeline: p.Timeline}
}

// Reader reads the changes of all shards from a position on, from any replica: mostly from those of its node.
type Reader struct {
	// Query says which changes are wanted, without shard and position.
	Query    cdc.Query
	Position session.Position
	// OneShot is for a caller that stops once it has caught up: each Read then sees everything that was written before
	// it. Otherwise changes may arrive a little later.
	OneShot bool
	// Pages are the changes that were read last. The caller advances the position past them; see [Reader.Advance].
	Pages []Page
	// Checked is when all shards have last answered with a recent state.
	Checked time.Duration
	// until has the last index to read of each shard; nil: there is no limit. See [Reader.StopAt].
	until map[katakv.ShardID]katakv.Index
	// latest has the last revision in the pages of each key whose value must be read.
	latest map[databaseKey]katakv.Revision
}

// databaseKey names a key in any database.
type databaseKey struct {
	database uint8
	key      string
}

// Read fetches the next page of changes from each shard into r.Pages, for CDC. It does not advance the position. more
// is set if further changes are available already. Errors are ErrAbandoned, ErrGone or a *katakv.Error. ErrGone means
// that no shard has reported ErrAbandoned.
//
// It normally reads any replica, which could be partitioned and look idle. So every CheckInterval it requires bounded
// staleness. A failing shard yields an empty page, and becomes an error only when no check has succeeded for 30 s. A
// one-shot reader, or one that stops at a cut, must miss nothing: it uses strong reads, and fails at once.
func (r *Reader) Read(c Cluster, m *placement.Map, now time.Duration) (more bool, err error) {
	r.Query.Timelines = true
	level := katakv.Consistency{Level: katakv.LevelEventual}
	check, strong := now-r.Checked >= CheckInterval, r.OneShot || r.until != nil
	if strong {
		level = katakv.Consistency{}
	} else if check {
		level = katakv.Consistency{Level: katakv.LevelBounded, Bound: CheckInterval}
	}
	var asked []katakv.ShardID
	for shard := range r.Position {
		if m.Shard(shard) != nil { // else this node will soon hear that it was split off
			asked = append(asked, shard)
		}
	}
	r.Query.MaxBytes = max(pageBytes/max(len(asked), 1), minShardBytes)
	r.Pages = r.Pages[:0]
	var failure *katakv.Error
	gone := false
	for i, answer := range r.askConfirmed(c, asked, level) {
		place := r.Position[asked[i]]
		page, err := changesIn(&answer.Reply)
		switch {
		case err != nil:
			failure, page.Next, page.Timeline = err, place.Next, place.Timeline
		case isForeign(place, &answer):
			return false, ErrAbandoned
		case !page.Kept:
			gone = true
		default:
			if r.until != nil {
				answer.Index = r.until[asked[i]]
				clip(&page, place, answer.Index)
			}
			more = more || place.Next < page.Next && page.Next <= answer.Index
		}
		r.Pages = append(r.Pages, Page{asked[i], page})
	}
	switch {
	case gone && failure != nil: // the shard that has failed may be the one that was rolled back
		return false, failure
	case gone:
		return false, ErrGone
	case failure == nil && len(asked) < len(r.Position):
		failure = errShardUnknown
	}
	whole := failure == nil
	switch {
	case whole && (check || strong):
		r.Checked = now
	case strong, !whole && now-r.Checked >= patience:
		return false, failure
	}
	if r.Query.Values {
		return more, r.recordLatest()
	}
	return more, nil
}

// Advance advances the reader's position past a page.
func (r *Reader) Advance(p *Page) { r.Position[p.Shard] = p.place(p.Next) }

// Split adds the new shard of a change with the effect ShardSplit to a position. The new shard needs no timeline
// yet: that of its parent covers the split.
func Split(position session.Position, c *cdc.KeyChange) {
	if _, known := position[c.Child]; !known {
		position[c.Child] = session.Place{Next: c.Index + 1}
	}
}

// ask sends the query to some shards, for the changes after the reader's position.
func (r *Reader) ask(c Cluster, shards []katakv.ShardID, level katakv.Consistency) []Answer {
	operations := make([]command.Operation, len(shards))
	for i, shard := range shards {
		r.Query.Shard, r.Query.From, r.Query.Timeline = shard, r.Position[shard].Next, r.Position[shard].Timeline
		operations[i] = r.Query.Operation()
	}
	return c.Ask(operations, level)
}

// askConfirmed requests the next changes of some shards at a consistency level. Where a replica's log does not lead to
// the reader's position, it repeats the request as a strong read. Only that tells a lagging replica from a rollback of
// the cluster.
func (r *Reader) askConfirmed(c Cluster, shards []katakv.ShardID, level katakv.Consistency) []Answer {
	answers, strong := r.ask(c, shards, level), katakv.Consistency{}
	if level == strong {
		return answers
	}
	var doubtful []katakv.ShardID
	var places []int
	for i, shard := range shards {
		if isForeign(r.Position[shard], &answers[i]) {
			doubtful, places = append(doubtful, shard), append(places, i)
		}
	}
	if len(doubtful) > 0 {
		for i, answer := range r.ask(c, doubtful, strong) {
			answers[places[i]] = answer
		}
	}
	return answers
}

// isForeign reports whether a feed position is unknown to the replica that has answered: it is on another timeline, or
// beyond the replica's applied index. Without timelines, a rollback shows only while the log is shorter than before.
func isForeign(place session.Place, answer *Answer) bool {
	page, err := changesIn(&answer.Reply)
	return err == nil && (page.Foreign || place.Next > answer.Index+1)
}

// changesIn decodes a shard's reply to a CDC query into a page of changes. It returns the shard's error, or an internal
// error if the reply is malformed.
func changesIn(reply *command.Reply) (cdc.Page, *katakv.Error) {
	if reply.Kind == command.ReplyError {
		return cdc.Page{}, reply.Err
	}
	page, err := cdc.DecodePage(reply)
	if err != nil {
		return page, katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	return page, nil
}

// recordLatest records the last revision in r.Pages of each key whose change came without its value. Such a value must
// be read from the key, and that is worthwhile only for the last change: the earlier values are overwritten. See
// [Reader.HasLatest].
func (r *Reader) recordLatest() error {
	r.latest = make(map[databaseKey]katakv.Revision)
	for i := range r.Pages {
		err := r.Pages[i].Changes.Each(func(c *cdc.KeyChange) bool {
			if c.Effect == cdc.KeySet && !c.HasValue {
				r.latest[databaseKey{c.Database, string(c.Key)}] = c.Revision
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// HasLatest reports whether a change that was read without its value is the last one of the key in the pages. Only then
// the key may still have the value.
func (r *Reader) HasLatest(c *cdc.KeyChange) bool {
	return r.latest[databaseKey{c.Database, string(c.Key)}] == c.Revision
}

// Begin sets the position to the current end of every shard's change log, by strong reads, so that the reader gets only
// later changes. After katakv.CodeTryAgain, a retry may succeed: the shards may only just be starting their change
// logs, or one is being split.
func (r *Reader) Begin(c Cluster, m *placement.Map) *katakv.Error {
	shards := m.DataShards()
	r.Position, r.Query.Timelines = session.Position{}, true
	position := session.Position{}
	var pages []cdc.Page
	for i, answer := range r.ask(c, shards, katakv.Consistency{}) {
		page, err := changesIn(&answer.Reply)
		if err != nil {
			return err
		}
		if !page.Kept {
			return katakv.Errorf(katakv.CodeTryAgain, "the shards are starting their change history: try again")
		}
		position[shards[i]] = session.Place{Next: page.Next, Timeline: page.Timeline}
		pages = append(pages, page)
	}
	// During a split, some answers may be from before it and some from after it. Then a slot belongs to two shards or
	// to none, and the feed would repeat or miss its changes.
	slices.SortFunc(pages, func(a, b cdc.Page) int { return int(a.Slots.First) - int(b.Slots.First) })
	next, fits := 0, true
	for i := range pages {
		fits = fits && int(pages[i].Slots.First) == next
		next = int(pages[i].Slots.Last) + 1
	}
	if !fits || next != katakv.SlotCount {
		return katakv.Errorf(katakv.CodeTryAgain, "a shard is being split")
	}
	r.Position = position
	return nil
}
