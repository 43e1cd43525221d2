package listing

import (
	"bytes"
	"context"
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxRestarts limits how often a listing begins anew on another snapshot. Each time, a leader has moved within a few
// round trips.
const maxRestarts = 8

// Config connects a listing to its port.
type Config struct {
	Database uint8
	// Topology is the node's view when the listing begins. It must have a map.
	Topology *router.Topology
	// Slots, unless nil, narrows the listing to some of the slots of its range.
	Slots *slot.Range
	// Run executes reads at the client's consistency level, and fills in their replies.
	Run func([]router.Call)
	// Pins takes the snapshot that all pages show. It is nil if they need none, as below the level strong.
	Pins *pinning.Service
	// Memory holds the latest page, and what is read ahead. Patience is that of [account.Reservation.Resize].
	Memory   *account.Reservation
	Patience time.Duration
	// Rounds is for the rounds that the shards sort, while they run.
	Rounds *account.Budget
	// OnePage says that the response ends with the first page that has records.
	OnePage bool
}

// Listing is the state of one response. Call [Listing.Next] until [Listing.Done], and then [Listing.Close].
type Listing struct {
	ctx   context.Context
	cfg   Config
	query keyrange.Query
	match []byte
	slots slot.Range

	// left is how many more records are wanted. last is the key of the last one that was returned, or query.After.
	left uint64
	last []byte
	// returned is set once a page has had records.
	returned bool
	// pending are records that are read, but not returned yet. They precede the position ahead.
	pending      []keyrange.Record
	pendingBytes int
	ahead        position
	// behind is the position after the last page. A page that has failed is read again from there.
	behind position
	// filters is set once a record was hidden. Rounds then read more than is wanted.
	filters bool
	// requests counts the operations of the present attempt at a page.
	requests int
	memory   memoryState

	snapshot *pinning.Snapshot
	plan     snapshotPlan
	restarts int
}

// position is a place in the listing's order.
type position struct {
	// bounds have the keys that follow. In stored order they do not change, and slot and start move instead.
	bounds keyrange.Bounds
	slot   int
	start  []byte
	ended  bool
}

// snapshotPlan says what the next page must do about a snapshot.
type snapshotPlan uint8

const (
	// keepState continues with the present snapshot, or without any.
	keepState snapshotPlan = iota
	// tryWithout needs none if one request to the only shard completes the response.
	tryWithout
	takeSnapshot
	snapshotLost
)

// New begins a listing. match, unless nil, is a glob pattern for the wanted keys. It fails if the query is invalid, or
// needs a higher feature level.
func New(ctx context.Context, cfg Config, query keyrange.Query, match []byte) (*Listing, *katakv.Error) {
	err := query.Check()
	if err != nil {
		return nil, err
	}
	level := cfg.Topology.Map.FeatureLevel
	isNew := query.Order != keyrange.Stored || query.From != nil || query.To != nil
	if isNew && level < feature.KeyRanges {
		return nil, command.FeatureLevelError("a listing with bounds or in key order", feature.KeyRanges, level)
	}
	// Shards filter by bounds, so use the literal beginning of the pattern if that is more selective.
	literal, _ := syntax.LiteralPrefix(match)
	if bytes.HasPrefix(literal, query.Prefix) {
		query.Prefix = literal
	}
	l := &Listing{
		ctx: ctx, cfg: cfg, query: query, match: match, slots: query.Slots(cfg.Database), left: query.Limit,
		last: query.After,
	}
	if cfg.Slots != nil {
		l.slots = *cfg.Slots
	}
	if l.left == 0 {
		l.left = math.MaxUint64
	}
	l.behind = l.positionAfter(query.After)
	l.ahead, l.plan = l.behind, l.firstPlan()
	return l, nil
}

func (l *Listing) firstPlan() snapshotPlan {
	q := &l.query
	// A part of a listing in stored order is an arbitrary sample, which is not worth a pause of writes.
	isSample := q.Order == keyrange.Stored && (l.cfg.OnePage || q.Limit != 0 || q.After != nil)
	switch {
	case l.cfg.Pins == nil, isSample:
		return keepState
	case l.slots.Len() > 1 && l.cfg.Topology.Sharded():
		return takeSnapshot
	}
	return tryWithout
}

// positionAfter returns the position that follows a key, or the first one if the key is nil.
func (l *Listing) positionAfter(key []byte) position {
	p := position{bounds: l.query.Bounds(), slot: int(l.slots.First)}
	switch at := slot.In(l.cfg.Database, key); {
	case key == nil:
	case l.query.Order != keyrange.Stored:
		p.bounds = p.bounds.After(key, l.query.Order)
	case at >= l.slots.First:
		p.slot, p.start = int(at), internode.StartAfter(l.cfg.Database, key)
	}
	p.ended = p.bounds.IsEmpty() || p.slot > int(l.slots.Last)
	return p
}

// Next returns the next page, without the keys and documents that the user may not read. It may be empty although more
// follow. Its memory is reserved until the next call. After an error, the listing is where it was before.
//
// A listing that loses its snapshot begins anew if it has returned nothing. Otherwise it continues without one, because
// an export must survive a leader move: see [Listing.SnapshotLost].
func (l *Listing) Next(user *access.User) ([]keyrange.Record, *katakv.Error) {
	for !l.Done() {
		err := l.takeSnapshot()
		if err != nil {
			return nil, err
		}
		page, err := l.readWithMemory(user)
		switch {
		case internode.IsPinLost(err) && l.returned:
			l.releaseSnapshot()
			l.plan = snapshotLost
		case internode.IsPinLost(err) && l.restarts < maxRestarts:
			l.releaseSnapshot()
			l.restarts++
			l.plan, l.behind = takeSnapshot, l.positionAfter(l.query.After)
		case err != nil:
			l.rewind()
			return nil, err
		case l.plan == tryWithout && !l.isWholeResponse(page):
			l.plan = takeSnapshot
		default:
			l.advance(page)
			return page, nil
		}
		l.rewind()
	}
	return nil, nil
}

func (l *Listing) takeSnapshot() (err *katakv.Error) {
	if l.ctx.Err() != nil {
		return router.ErrCanceled
	}
	if l.plan != takeSnapshot {
		return nil
	}
	l.snapshot, err = l.cfg.Pins.Take(l.ctx, pinning.Scope{Paged: &l.slots})
	if err == nil {
		l.plan = keepState
	}
	return err
}

// isWholeResponse reports whether a first page is from one request, and no other will follow it.
func (l *Listing) isWholeResponse(page []keyrange.Record) bool {
	isLast := len(l.pending) == 0 && l.ahead.ended
	isEnough := uint64(len(page)) == l.left || l.cfg.OnePage && len(page) > 0
	return l.requests == 1 && (isLast || isEnough)
}

// rewind drops what was read since the last page.
func (l *Listing) rewind() { l.pending, l.pendingBytes, l.ahead = nil, 0, l.behind }

// advance moves past a page.
func (l *Listing) advance(page []keyrange.Record) {
	if len(page) > 0 {
		l.last = append([]byte{}, page[len(page)-1].Key...)
		l.left -= uint64(len(page))
		l.returned = true
	}
	switch {
	case len(l.pending) == 0:
		l.behind = l.ahead
	case len(page) > 0:
		l.behind = l.positionAfter(l.last)
	}
	if l.Done() { // a slow client must not keep the pins
		l.releaseSnapshot()
	}
}

// Done reports whether the response is complete: the range has ended, or the limit is reached.
func (l *Listing) Done() bool { return l.Ended() || l.left == 0 || l.cfg.OnePage && l.returned }

// Ended reports whether the range has no further keys.
func (l *Listing) Ended() bool { return len(l.pending) == 0 && l.behind.ended }

// Last returns the [keyrange.Query.After] that continues the listing. It never names a key that was hidden.
func (l *Listing) Last() []byte { return l.last }

// SnapshotLost reports whether the listing began on a snapshot, but its later pages are newer.
func (l *Listing) SnapshotLost() bool { return l.plan == snapshotLost }

// Close releases the snapshot and the memory.
func (l *Listing) Close() {
	l.releaseSnapshot()
	l.cfg.Memory.Release()
}

func (l *Listing) releaseSnapshot() {
	l.snapshot.Release()
	l.snapshot = nil
}
