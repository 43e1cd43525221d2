package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// renewLongAfter is a fifth of the life of a long reservation.
const renewLongAfter = 2 * time.Second

// renewal keeps the long reservations of an attempt alive. One run of a script may outlast them, so [Executor.Tick]
// sends the renewals, in a lane of their own. The executor's lock guards a renewal.
type renewal struct {
	txn.Reservation
	keys []kv.UsedKey
	due  time.Duration
	// running is set while a renewal is on its way, and released once the attempt has ended.
	running, released bool
}

// keepReserved starts to renew the attempt's reservations.
func (l *Lane) keepReserved() {
	r := &l.reservation
	if r.renewal == nil {
		r.renewal = new(renewal)
	}
	keys := slices.Clone(r.keys)
	l.executor.locked(func() {
		r.renewal.Reservation, r.renewal.keys, r.renewal.due = r.Reservation, keys, r.renewed+renewLongAfter
		l.queue.renewal = r.renewal
	})
}

// stopRenewing ends the renewals, because the attempt commits or has released its keys. Two commits that wait for each
// other's reservations would otherwise wait forever.
func (l *Lane) stopRenewing(released bool) {
	if r := l.reservation.renewal; r != nil {
		l.executor.locked(func() { l.queue.renewal, r.released = nil, released })
	}
}

// renewerLocked returns a lane without members that sends one renewal.
func (x *Executor) renewerLocked(r *renewal, now time.Duration) *Lane {
	r.running, r.due = true, now+renewLongAfter
	l := &Lane{executor: x, host: x.cfg.Host, queue: queue{detached: true}}
	l.reservation = reservation{Reservation: r.Reservation, keys: r.keys}
	l.step = func() {
		l.ask(l.reservation.requests(l.reservation.keys), func([]router.Call) {
			released := false
			if x.locked(func() { r.running, released = false, r.released }); released {
				// The release may have overtaken the renewal.
				l.ask(l.reservation.releases(), func([]router.Call) {})
			}
		})
	}
	return l
}
