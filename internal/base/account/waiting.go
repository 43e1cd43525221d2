package account

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"sort"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// ErrStalled is the result of a wait during which no reservation in the queue has got its memory.
var ErrStalled = errors.New("no memory became available")

// waiter is a reservation that waits to grow. Until granted is closed, Account.mu guards the reservation.
type waiter struct {
	reservation *Reservation
	want        int64
	weight      int // see [Reservation.ResizeWeighted]
	granted     chan struct{}
}

// Resize changes the size of the reservation, and waits for its turn if necessary. It waits for as long as the queue
// advances, and returns [ErrStalled] if that stands still for patience. After an error the size is unchanged.
func (r *Reservation) Resize(ctx context.Context, bytes int, patience time.Duration) error {
	return r.ResizeWeighted(ctx, bytes, bytes, patience)
}

// ResizeWeighted is Resize for a request that will grow further. weight is about its final size.
func (r *Reservation) ResizeWeighted(ctx context.Context, bytes, weight int, patience time.Duration) error {
	if r.TryResize(bytes) {
		return nil
	}
	return r.await(ctx, r.budget.laneFor(int64(bytes)), &waiter{want: int64(bytes), weight: weight}, patience)
}

// AwaitCapacity waits like [Reservation.Resize] until the budget is not [Budget.Exceeded].
func (b *Budget) AwaitCapacity(ctx context.Context, patience time.Duration) error {
	if !b.Exceeded() {
		return nil
	}
	r := b.Reserve()
	defer r.Release()
	return r.await(ctx, &b.large, &waiter{want: b.smallBytes + 1}, patience) // the least that is not small
}

func (r *Reservation) await(ctx context.Context, l *lane, w *waiter, patience time.Duration) error {
	a := r.budget.account
	w.reservation, w.granted = r, make(chan struct{})
	if r.lane == &r.budget.oversize { // it waits only for the total, and others wait for it
		l = &r.budget.oversize
	}
	grants := a.enqueue(l, w)
	timer := clock.NewTimer(patience)
	defer timer.Stop()
	for {
		select {
		case <-w.granted:
			return nil
		case <-ctx.Done():
			return a.giveUp(l, w, ctx.Err())
		case <-timer.C:
		}
		before := grants
		grants = r.budget.progressOf(l)
		if grants == before {
			return a.giveUp(l, w, ErrStalled)
		}
		timer.Reset(patience)
	}
}

// enqueue adds a waiter to a lane, and returns [Budget.progressOf].
func (a *Account) enqueue(l *lane, w *waiter) (grants uint64) {
	a.mu.Lock()
	defer a.unlock()
	r := w.reservation
	if r.place == 0 || r.bytes == 0 {
		r.place, r.weight = r.budget.nextPlaceLocked(w.weight), w.weight
	}
	if r.budget.isWeighted {
		l.endRoundLocked(clock.Monotonic())
	}
	at := sort.Search(len(l.queue), func(i int) bool { return l.queue[i].reservation.place > r.place })
	l.queue = slices.Insert(l.queue, at, w)
	l.waiting.Add(1)
	a.waiting.Add(1)
	a.grantLocked() // memory may have been returned before the waiter was counted
	return r.budget.progressLocked(l)
}

// nextPlaceLocked returns the place for a new request. That is the end of the queue, unless the budget is weighted:
// there very large requests would make all others wait for minutes. So each magnitude of weight has a queue of its own,
// in effect, and all advance by equal numbers of bytes (weighted fair queuing).
func (b *Budget) nextPlaceLocked(weight int) uint64 {
	if !b.isWeighted {
		b.lastPlaces[0]++
		return b.lastPlaces[0]
	}
	front := slices.Max(b.lastPlaces[:])
	for _, l := range [...]*lane{&b.small, &b.large} {
		if len(l.queue) > 0 {
			front = min(front, l.queue[0].reservation.place)
		}
	}
	magnitude := bits.Len(uint(weight))
	last := &b.lastPlaces[magnitude]
	*last = max(*last, front) + b.overruns[magnitude].Swap(0) + uint64(weight)
	return *last
}

// roundTime is about the longest that the first waiter of a magnitude is overtaken. Equal numbers of bytes are no bound
// in time: requests of few bytes may run slowly, and then pass a large one for minutes.
const roundTime = 5 * time.Second

// endRoundLocked moves the first waiter of each magnitude to the front, once in each roundTime.
func (l *lane) endRoundLocked(now time.Duration) {
	if len(l.queue) == 0 {
		l.roundBegan = now
	}
	if now-l.roundBegan < roundTime {
		return
	}
	l.roundBegan = now
	var isSeen [bits.UintSize + 1]bool
	for _, w := range l.queue {
		magnitude := bits.Len(uint(w.reservation.weight))
		if !isSeen[magnitude] {
			isSeen[magnitude], w.reservation.place = true, l.queue[0].reservation.place
		}
	}
	byPlace := func(a, b *waiter) int { return cmp.Compare(a.reservation.place, b.reservation.place) }
	slices.SortStableFunc(l.queue, byPlace)
}

// progressOf returns a number that rises while the queue of a lane advances.
func (b *Budget) progressOf(l *lane) uint64 {
	b.account.mu.Lock()
	defer b.account.unlock()
	b.account.grantLocked() // a failed TryResize holds bytes for a moment, and wakes nobody
	return b.progressLocked(l)
}

func (b *Budget) progressLocked(l *lane) uint64 {
	if l == &b.small { // its holders may wait to become large
		return l.grants + b.large.grants
	}
	return l.grants
}

// giveUp removes a waiter and returns cause, unless the waiter has got its memory meanwhile.
func (a *Account) giveUp(l *lane, w *waiter, cause error) error {
	a.mu.Lock()
	defer a.unlock()
	at := slices.Index(l.queue, w)
	if at < 0 {
		return nil
	}
	l.queue = slices.Delete(l.queue, at, at+1)
	l.waiting.Add(-1)
	a.waiting.Add(-1)
	a.grantLocked() // the next one may need less
	return cause
}

// wake follows a return of memory. It never blocks: if the lock is taken, its holder does the work.
func (a *Account) wake() {
	if a.waiting.Load() > 0 {
		a.returned.Store(true)
		a.grantReturned()
	}
}

func (a *Account) unlock() {
	a.mu.Unlock()
	a.grantReturned()
}

func (a *Account) grantReturned() {
	for a.returned.Load() && a.mu.TryLock() {
		a.returned.Store(false)
		a.grantLocked()
		a.mu.Unlock()
	}
}

// grantLocked gives memory to the waiters at the heads of all queues, as far as it reaches.
func (a *Account) grantLocked() {
	for _, b := range a.budgets {
		// The small lane is last, because a reservation that becomes large makes room there.
		for _, l := range [...]*lane{&b.oversize, &b.large, &b.small} {
			for len(l.queue) > 0 && l.queue[0].tryGrow() {
				close(l.queue[0].granted)
				l.queue[0] = nil
				l.queue = l.queue[1:]
				l.grants++
				l.waiting.Add(-1)
				a.waiting.Add(-1)
			}
		}
	}
}

// tryGrow gives the first waiter of a queue its memory, in the oversize lane if there is none elsewhere.
func (w *waiter) tryGrow() bool {
	r, b := w.reservation, w.reservation.budget
	want := b.granted(w.want) // connections may have come while it has waited
	if want <= r.bytes || r.grow(want) {
		return true
	}
	mayOversize := b.allowsOversize && b.oversize.used.Load() == 0
	return mayOversize && r.growIn(&b.oversize, want)
}
