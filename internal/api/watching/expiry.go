package watching

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// Reads see an expired key as absent at once, but its leader deletes and reports it up to many seconds later. So a
// topic reads its keys again when their TTLs end.

// A key that is still there after its time, because the cluster's clock is behind this node's, is read again after as
// long as it is overdue, within these limits.
const minExpiryDelay, maxExpiryDelay = 5 * time.Millisecond, 5 * time.Second

// scheduleExpiry sets a topic's timer for its first TTL, unless that is set for an earlier time.
func (h *Hub) scheduleExpiry(t *topic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	first, hasTTL := t.mu.view.byExpiry.Min()
	if !hasTTL || t.ctx.Err() != nil {
		return
	}
	now := clock.Wall()
	delay := time.UnixMilli(first.ExpireAt).Sub(now)
	if delay < 0 {
		delay = min(-delay, maxExpiryDelay)
	}
	delay = max(delay, minExpiryDelay)
	isSetEarlier := !t.mu.expiryAt.IsZero() && t.mu.expiryAt.Sub(now) <= delay
	if isSetEarlier {
		return
	}
	t.mu.expiryAt = now.Add(delay)
	if t.mu.expiry != nil {
		t.mu.expiry.Reset(delay)
		return
	}
	t.mu.expiry = clock.AfterFunc(delay, func() { h.group.Start(func() { h.readExpired(t) }) })
	timer := t.mu.expiry
	context.AfterFunc(t.ctx, func() { timer.Stop() }) // it would keep the records alive
}

func (h *Hub) readExpired(t *topic) {
	var keys []string
	t.withView(func(v *view) { keys = v.expired(clock.Wall().UnixMilli()) })
	_ = h.readAgain(t, keys) // an error has ended the topic
	t.mu.Lock()
	t.mu.expiryAt = time.Time{}
	t.mu.Unlock()
	h.scheduleExpiry(t)
}
