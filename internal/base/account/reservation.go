package account

import "math/bits"

// Reservation is what one request or job holds of a [Budget]. Do not copy it while it is in use.
type Reservation struct {
	budget *Budget
	lane   *lane // nil while bytes is zero
	bytes  int64
	// place orders the queues. It is given at the first wait, so a request that grows in steps waits its turn only
	// once. Zero means none.
	place uint64
	// weight is the size for which place was given.
	weight int
}

// Bytes returns the size of the reservation.
func (r *Reservation) Bytes() int { return int(r.bytes) }

// Limit returns [Budget.Limit].
func (r *Reservation) Limit() int { return r.budget.Limit() }

// IsOversize reports whether the reservation is in the oversize lane.
func (r *Reservation) IsOversize() bool { return r.lane == &r.budget.oversize }

// Release returns all bytes.
func (r *Reservation) Release() {
	if r.bytes > 0 {
		r.shrink(0)
	}
}

// Renew begins the next request with a reservation. It keeps at most so many bytes, and loses its place in the queue.
func (r *Reservation) Renew(bytes int) {
	r.leaveQueue()
	if int64(bytes) < r.bytes {
		r.shrink(int64(bytes))
	}
}

// leaveQueue gives up the place. A request that has outgrown its weight, as a transaction does, is charged for the
// difference. Otherwise such requests would keep one that has declared its size waiting for minutes.
func (r *Reservation) leaveQueue() {
	hasOutgrown := r.place != 0 && r.bytes > int64(r.weight)
	if hasOutgrown {
		r.budget.overruns[bits.Len(uint(r.weight))].Add(uint64(r.bytes) - uint64(r.weight))
	}
	r.place = 0
}

// TryResize changes the size of the reservation without waiting. Shrinking always succeeds. Growth fails if memory is
// short, or others wait for it.
func (r *Reservation) TryResize(bytes int) bool {
	b := r.budget
	want := b.granted(int64(bytes))
	switch {
	case want == r.bytes:
		return true
	case want < r.bytes:
		r.shrink(want)
		return true
	}
	left := r.lane
	mayOvertake := r.lane == &b.oversize || b.laneFor(want).waiting.Load() == 0
	grown := mayOvertake && r.grow(want)
	if grown && left != nil && left != r.lane {
		b.account.wake()
	}
	return grown
}

// TryOversize grows the reservation in the oversize lane, if that is free and nobody waits for it.
func (r *Reservation) TryOversize(bytes int) bool {
	b := r.budget
	b.account.mu.Lock()
	defer b.account.unlock()
	w := waiter{reservation: r, want: int64(bytes)}
	return len(b.large.queue) == 0 && w.tryGrow()
}

// Force changes the size of the reservation even beyond the limits, for memory that is in use already. Others then wait
// until the excess is returned.
func (r *Reservation) Force(bytes int) {
	if !r.TryResize(bytes) {
		r.budget.large.used.Add(int64(bytes))
		r.budget.account.total.used.Add(int64(bytes) - r.bytes)
		r.enter(&r.budget.large, int64(bytes))
	}
}

// DelaysOthers reports whether other reservations wait for memory that this one holds.
func (r *Reservation) DelaysOthers() bool {
	b := r.budget
	inLargerLane := r.bytes > 0 && r.lane != &b.small
	return r.bytes > 0 && b.small.waiting.Load() > 0 || inLargerLane && b.large.waiting.Load() > 0
}

// laneFor returns the lane in whose queue a reservation of a size waits.
func (b *Budget) laneFor(bytes int64) *lane {
	if b.isSmall(bytes) {
		return &b.small
	}
	return &b.large
}

// grow enlarges the reservation within the limits. The caller has checked that it is its turn in [Budget.laneFor].
func (r *Reservation) grow(want int64) bool {
	b := r.budget
	switch {
	case r.lane == &b.oversize:
		return r.growIn(&b.oversize, want)
	case !b.isSmall(want):
		return r.growIn(&b.large, want)
	}
	return r.growIn(&b.small, want) || b.large.waiting.Load() == 0 && r.growIn(&b.large, want)
}

// growIn enlarges the reservation in a lane, to which it moves if necessary.
func (r *Reservation) growIn(l *lane, want int64) bool {
	b, more := r.budget, want
	if l == r.lane {
		more -= r.bytes
	}
	if !l.take(more) {
		return false
	}
	// The lane is charged before these checks, so that reservations which grow at the same time see each other.
	total, hasCompany := &b.account.total, l == &b.large && l.used.Load() > want
	fits := !hasCompany || b.hasRoom(more)
	if fits && b.mayOverdraw && l != &b.oversize {
		total.used.Add(want - r.bytes)
	} else if !fits || !total.take(want-r.bytes) {
		l.used.Add(-more)
		return false
	}
	if l == r.lane {
		r.bytes = want
	} else {
		r.enter(l, want)
	}
	return true
}

// hasRoom reports whether the limits that change with the load allow so many bytes, which the large lane has taken.
func (b *Budget) hasRoom(more int64) bool {
	a := b.account
	if b == &a.turns && b.large.used.Load() > int64(a.Attainable()/turnShare) {
		return false
	}
	if b == &a.Connections {
		return a.Attainable() >= int(a.total.limit/unconnectedShare)
	}
	return more+a.unreserved.Load() <= int64(a.Free())
}

// enter records that a lane has been charged with all bytes of the reservation, and takes them out of its last lane.
func (r *Reservation) enter(l *lane, bytes int64) {
	if r.lane != nil {
		r.lane.used.Add(-r.bytes)
	}
	r.lane, r.bytes = l, bytes
}

// shrink lowers the size. The reservation leaves the oversize lane as soon as it fits into another one.
func (r *Reservation) shrink(want int64) {
	b := r.budget
	if want == 0 {
		r.leaveQueue()
	}
	b.account.total.used.Add(want - r.bytes)
	r.lane.used.Add(want - r.bytes)
	r.bytes = want
	switch {
	case want == 0:
		r.lane = nil
	case r.lane == &b.oversize && b.laneFor(want).take(want):
		r.enter(b.laneFor(want), want)
	}
	b.account.wake()
}
