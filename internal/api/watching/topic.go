package watching

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
)

// Query says what is watched.
type Query struct {
	Database uint8
	keyrange.Range
	KeysOnly bool
}

// topicID is the comparable form of a query. An empty to is no bound.
type topicID struct {
	database uint8
	from, to string
	keysOnly bool
}

func (q *Query) id() topicID {
	b := q.Bounds()
	return topicID{database: q.Database, from: string(b.From), to: string(b.To), keysOnly: q.KeysOnly}
}

// topic is what all watchers with the same query share.
type topic struct {
	query  Query
	id     topicID
	bounds keyrange.Bounds
	slots  slot.Range
	// ctx ends with the topic. Its cause is a *katakv.Error.
	ctx context.Context
	end context.CancelCauseFunc

	// Hub.mu guards these.
	watchers     int
	chargedBytes int
	// stale are the slots that the next refresh compares. refreshed, unless nil, is closed after that.
	stale      []slot.Range
	refreshed  chan struct{}
	refreshing bool

	mu struct {
		sync.Mutex
		view    view
		cursors map[*cursor]struct{}
		// changed, unless nil, is closed at the next change.
		changed chan struct{}
		// expiry is the timer for the first TTL, which is due at expiryAt. That is zero unless it runs.
		expiry   *time.Timer
		expiryAt time.Time
	}
}

func newTopic(ctx context.Context, q Query) *topic {
	t := &topic{query: q, id: q.id(), bounds: q.Bounds(), slots: q.WatchedSlots(q.Database)}
	t.ctx, t.end = context.WithCancelCause(ctx)
	t.mu.view, t.mu.cursors = newView(), map[*cursor]struct{}{}
	return t
}

// err returns why the topic has ended, or nil.
func (t *topic) err() *katakv.Error {
	cause, _ := errors.AsType[*katakv.Error](context.Cause(t.ctx))
	return cause
}

// store records the states of keys, wakes the watchers, and returns by how many bytes the topic has grown.
func (t *topic) store(records []keyrange.Record) (grownBytes int) {
	t.mu.Lock()
	v := &t.mu.view
	bytesBefore, lastBefore := v.bytes, v.last
	for _, r := range records {
		if t.query.KeysOnly {
			r.Value = nil
		}
		v.store(r)
	}
	if len(v.tombstones) >= v.pruneAt {
		v.prune(t.slowestLocked(), len(t.mu.cursors))
	}
	var changed chan struct{}
	if v.last != lastBefore {
		changed, t.mu.changed = t.mu.changed, nil
	}
	grownBytes = v.bytes - bytesBefore
	t.mu.Unlock()
	if changed != nil { // outside the lock, which each of thousands of watchers takes at once
		close(changed)
	}
	return grownBytes
}

// slowestLocked returns the latest change that no cursor needs any more.
func (t *topic) slowestLocked() sequence {
	slowest := t.mu.view.last
	for c := range t.mu.cursors {
		slowest = min(slowest, c.delivered)
	}
	return slowest
}

// next returns the page at a cursor, and moves past it if admit accepts its size. Otherwise the page is empty.
// At the end of the view, next returns a channel that is closed at the next change.
func (t *topic) next(c *cursor, admit func(bytes int) bool) (Page, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.isAtEnd(&t.mu.view) {
		if t.mu.changed == nil {
			t.mu.changed = make(chan struct{})
		}
		return Page{}, t.mu.changed
	}
	moved := *c
	page := moved.next(&t.mu.view)
	if !admit(page.bytes()) {
		return Page{}, nil
	}
	*c, t.mu.cursors[c] = moved, struct{}{}
	return page, nil
}

// forget ends the use of a cursor.
func (t *topic) forget(c *cursor) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.cursors, c)
}

// withView calls f under the topic's lock.
func (t *topic) withView(f func(*view)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.mu.view)
}
