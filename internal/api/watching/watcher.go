package watching

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command"
)

// Watcher is one client's position in a watch. Its user must close it.
type Watcher struct {
	hub   *Hub
	topic *topic
	// refreshed is nil once it was found closed: see [Hub.join].
	refreshed <-chan struct{}
	// cursor is guarded by topic.mu.
	cursor *cursor
	// permissions is the [access.User.Changed] by which the pages so far were filtered.
	permissions katakv.Epoch
	// memory holds the latest page.
	memory account.Reservation
}

// pageCopies is how often a page is in memory: its records, which may have left the topic, and its encoded form.
const pageCopies = 2

// Watch begins a watch, whose first records reflect every write that was acknowledged before. It does not block, and
// keeps the slices of the query. The node must have a cluster map. A nil hub refuses all watches.
func (h *Hub) Watch(q Query, user *access.User) (*Watcher, *katakv.Error) {
	if h == nil {
		return nil, katakv.Errorf(katakv.CodeUnsupported, "this port has no watches")
	}
	level := h.cfg.Topology().Map.FeatureLevel
	if level < feature.KeyRanges {
		return nil, command.FeatureLevelError("a watch", feature.KeyRanges, level)
	}
	err := q.CheckWatch()
	if err == nil {
		err = checkAccess(q.Bounds(), user)
	}
	if err != nil {
		return nil, err
	}
	w := &Watcher{hub: h, cursor: new(cursor), permissions: user.Changed(), memory: h.cfg.Memory.Replies.Reserve()}
	w.topic, w.refreshed = h.join(q)
	return w, nil
}

// checkAccess requires the permission to read one key, or to list a range.
func checkAccess(keys keyrange.Bounds, user *access.User) *katakv.Error {
	switch isOneKey := keys.IsOneKey(); {
	case user.HasFullKeyAccess():
	case isOneKey && !user.MayRead(keys.From):
		return katakv.Errorf(katakv.CodeNoPermission, "User %s has no permissions to read the watched key", user.Name())
	case !isOneKey && !user.MayRun("scan"):
		denied := access.Decision{Reason: access.DeniedCommand, Object: "scan"}
		return denied.Error(user)
	}
	return nil
}

// Watches reports whether the watcher is for a query.
func (w *Watcher) Watches(q Query) bool { return q.id() == w.topic.id }

// Next waits for the next page. It returns an empty one after [keyrange.WatchHeartbeat], or when ctx ends. An error
// ends the watch. The memory of the page is reserved until [Watcher.Release].
//
// currentUser is called after each wait. Pages leave out what that user may not read, and a change of the user begins
// the watch anew.
func (w *Watcher) Next(ctx context.Context, currentUser func() (*access.User, *katakv.Error)) (Page, *katakv.Error) {
	heartbeat := clock.NewTimer(keyrange.WatchHeartbeat)
	defer heartbeat.Stop()
	for {
		page, wake, err := w.poll(ctx, currentUser)
		switch {
		case err != nil, !page.IsEmpty():
			return page, err
		case wake == nil && ctx.Err() == nil: // the user may read nothing of this page
			w.Release()
			continue
		}
		select {
		case <-wake:
			w.refreshed = nil
		case <-w.topic.ctx.Done():
		case <-heartbeat.C:
			return Page{}, nil
		case <-ctx.Done():
			return Page{}, nil
		}
	}
}

// poll returns the next page, or else a channel to wait for.
func (w *Watcher) poll(
	ctx context.Context, currentUser func() (*access.User, *katakv.Error),
) (Page, <-chan struct{}, *katakv.Error) {
	err := w.topic.err()
	if err != nil || w.refreshed != nil {
		return Page{}, w.refreshed, err
	}
	page, changed, err := w.take(ctx)
	if err != nil {
		return Page{}, nil, err
	}
	// The user is loaded after the page, so that no write from after a revocation gets through.
	user, err := currentUser()
	if err == nil {
		err = checkAccess(w.topic.bounds, user)
	}
	switch {
	case err != nil:
		return Page{}, nil, err
	case user.Changed() != w.permissions:
		w.topic.forget(w.cursor)
		w.cursor, w.permissions = new(cursor), user.Changed()
		return Page{}, nil, nil
	}
	page.Records = readable(page.Records, user)
	return page, changed, nil
}

// take is [topic.next] with the memory for the page. It holds no page while it waits for that, because thousands of
// watchers would each keep another version of a value alive.
func (w *Watcher) take(ctx context.Context) (Page, <-chan struct{}, *katakv.Error) {
	charge := func(bytes int) int { return min(max(pageCopies*bytes-account.FreeBytes, 0), w.memory.Limit()) }
	wanted, isReserved := 0, true
	page, changed := w.topic.next(w.cursor, func(bytes int) bool {
		wanted = charge(bytes)
		isReserved = w.memory.TryResize(wanted)
		return isReserved
	})
	if isReserved {
		return page, changed, nil
	}
	err := w.memory.Resize(ctx, wanted, memoryPatience)
	switch {
	case ctx.Err() != nil:
		return Page{}, nil, nil
	case err != nil:
		return Page{}, nil, errNoMemory
	}
	page, changed = w.topic.next(w.cursor, func(bytes int) bool {
		w.memory.Force(charge(bytes)) // it may have grown
		return true
	})
	return page, changed, nil
}

// Release returns the memory of the latest page.
func (w *Watcher) Release() { w.memory.Release() }

// PageBytes returns that memory.
func (w *Watcher) PageBytes() int { return w.memory.Bytes() }

// readable removes the keys and documents that a user may not read.
func readable(records []keyrange.Record, user *access.User) []keyrange.Record {
	records = slices.DeleteFunc(records, func(r keyrange.Record) bool { return !user.MayRead(r.Key) })
	for i := range records {
		r := &records[i]
		if r.Type != "" && !user.MayReadDocument(r.Key) {
			r.Value = nil
		}
	}
	return records
}

// Close ends the watch. It does nothing if w is nil.
func (w *Watcher) Close() {
	if w != nil {
		w.Release()
		w.topic.forget(w.cursor)
		w.hub.leave(w.topic)
	}
}
