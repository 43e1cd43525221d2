package node

import "sync/atomic"

// alarm wakes the goroutine that serves a queue. Another goroutine may hold the alarm, and then serve the queue itself.
type alarm struct {
	// woken holds a token when the queue may be non-empty.
	woken   chan struct{}
	holders atomic.Int32
	// pending is set by ring. Whoever clears it either serves the whole queue afterwards, or sends a token.
	pending atomic.Bool
}

func newAlarm() *alarm { return &alarm{woken: make(chan struct{}, 1)} }

// ring must follow an addition to the queue.
func (a *alarm) ring() {
	a.pending.Store(true)
	a.wakeUnlessHeld()
}

// hold keeps the goroutine asleep until the caller's serve.
func (a *alarm) hold() { a.holders.Add(1) }

// serve ends a hold. If the alarm has rung meanwhile, it first calls work, which serves the queue or returns false. The
// goroutine is woken for whatever is left. serve reports whether work has served the queue.
func (a *alarm) serve(work func() bool) (served bool) {
	if a.pending.Swap(false) {
		if served = work(); !served {
			a.pending.Store(true)
		}
	}
	a.holders.Add(-1)
	a.wakeUnlessHeld()
	return served
}

func (a *alarm) wakeUnlessHeld() {
	if a.holders.Load() == 0 && a.pending.Swap(false) {
		notify(a.woken)
	}
}
