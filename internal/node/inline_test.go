package node

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestAlarm(t *testing.T) {
	for name, tt := range map[string]struct{ rung, accepts, ringsAgain, served, woken bool }{
		"nothing queued":   {accepts: true},
		"served":           {rung: true, accepts: true, served: true},
		"declined":         {rung: true, woken: true},
		"queued meanwhile": {rung: true, accepts: true, ringsAgain: true, served: true, woken: true},
	} {
		a := newAlarm()
		if a.hold(); tt.rung {
			a.ring()
		}
		served := a.serve(func() bool {
			if tt.ringsAgain {
				a.ring()
			}
			if len(a.woken) > 0 {
				t.Errorf("%s: woken while held", name)
			}
			return tt.accepts
		})
		if woken := len(a.woken) > 0; served != tt.served || woken != tt.woken {
			t.Errorf("%s: served %v, woken %v", name, served, woken)
		}
	}
}

func TestAlarmLosesNoRing(t *testing.T) {
	for range 2000 {
		a := newAlarm()
		var queued atomic.Int32
		var all sync.WaitGroup
		for i := range 3 {
			all.Go(func() {
				if i > 0 {
					a.hold()
					defer a.serve(func() bool { return i == 1 && queued.Swap(0) >= 0 })
				}
				queued.Add(1)
				a.ring()
			})
		}
		if all.Wait(); queued.Load() > 0 && len(a.woken) == 0 {
			t.Fatal("work is queued, and its goroutine sleeps")
		}
	}
}

func TestLoneWrites(t *testing.T) {
	var l loneWrites
	a, b, now := &waiter{}, &waiter{}, time.Second
	want := func(what string, client *waiter, lone bool) {
		t.Helper()
		if got := l.begin(client, func() time.Duration { return now }); got != lone {
			t.Errorf("%s: got lone %v", what, got)
		}
	}
	want("the first write", a, true)
	l.end(now)
	want("the same client at once", a, true)
	want("during another write", b, false)
	l.end(now)
	l.end(now)
	want("another client at once", b, false)
	l.end(now)
	now += loneGap
	want("another client later", a, true)
}
