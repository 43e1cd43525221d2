package feed

import (
	"errors"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

const (
	// pageBytes is how much is read at a time, from all shards together. minShardBytes is the least for one shard.
	pageBytes, minShardBytes = 1 << 20, 16 << 10

	// CheckInterval is how often a Reader makes sure that the node still hears of new changes. If that fails for
	// patience, another node should go on.
	CheckInterval, patience = 10 * time.Second, 30 * time.Second
)

// ErrGone means that the changes behind the position are not kept any more.
var ErrGone = errors.New("the changes after this position are no longer retained")

// ErrAbandoned means that the position is on a timeline that the cluster has abandoned: the reader has seen changes
// that a rollback has undone.
var ErrAbandoned = errors.New("this position is on an abandoned timeline")

var errLevelTooLow = katakv.Errorf(katakv.CodeTryAgain,
	"this position needs feature level %d, which this node has not reached: ask another, or finish the upgrade",
	feature.Timelines)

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

// place returns the place before an index of the page, or at its end.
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
	// Pages are the changes that were read last. The caller moves the position behind them; see [Reader.Passed].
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

// Read reads the next changes of all shards. more is set if there are further ones already. Errors are ErrAbandoned,
// ErrGone or a *katakv.Error; then the position is as before. ErrGone means that no shard has reported ErrAbandoned.
func (r *Reader) Read(c Cluster, m *placement.Map, now time.Duration) (more bool, err error) {
	if r.Query.Timelines = m.FeatureLevel >= feature.Timelines; !r.Query.Timelines && r.Position.HasTimelines() {
		return false, errLevelTooLow
	}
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

// Passed moves the position behind a page.
func (r *Reader) Passed(p *Page) { r.Position[p.Shard] = p.place(p.Next) }

// Split adds the new shard of a change with the effect ShardSplit to a position. The new shard needs no timeline
// yet: that of its parent covers the split.
func Split(position session.Position, c *cdc.KeyChange) {
	if _, known := position[c.Child]; !known {
		position[c.Child] = session.Place{Next: c.Index + 1}
	}
}

// ask sends the query to some shards, for the changes behind the reader's position.
func (r *Reader) ask(c Cluster, shards []katakv.ShardID, level katakv.Consistency) []Answer {
	operations := make([]command.Operation, len(shards))
	for i, shard := range shards {
		r.Query.Shard, r.Query.From, r.Query.Timeline = shard, r.Position[shard].Next, r.Position[shard].Timeline
		operations[i] = r.Query.Operation()
	}
	return c.Ask(operations, level)
}

// askConfirmed is ask, but repeats the query as a strong read where a replica does not know the reader's position. That
// replica may only be lagging.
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

// isForeign reports whether the log of the replica that has answered does not lead to a place. Without timelines that
// shows only while the log is shorter.
func isForeign(place session.Place, answer *Answer) bool {
	page, err := changesIn(&answer.Reply)
	return err == nil && (page.Foreign || place.Next > answer.Index+1)
}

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

// recordLatest records the last revision of each key in the pages whose value must be read. Earlier values are gone.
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

// Begin sets the position behind everything that was written until now. If it fails with katakv.CodeTryAgain, it may
// succeed a moment later: the shards may just have heard that they are to keep changes.
func (r *Reader) Begin(c Cluster, m *placement.Map) *katakv.Error {
	shards := m.DataShards()
	r.Position, r.Query.Timelines = session.Position{}, m.FeatureLevel >= feature.Timelines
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
	// During a split, answers may be from before and behind it. Then a slot belongs to two shards, or to none.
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
