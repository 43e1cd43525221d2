package doze_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/doze"
)

func TestPeriodicWorkFollowsTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 100 * time.Millisecond
		var gate doze.Gate
		var sleeps, ticks atomic.Int64
		go func() {
			for gate.Sleep(t.Context().Done(), period) {
				sleeps.Add(1)
			}
		}()
		go func() {
			for ticker := gate.NewTicker(period); ; ticks.Add(1) {
				select {
				case <-t.Context().Done():
					return
				case <-ticker.Next():
				}
			}
		}()
		for _, dozing := range []bool{false, true, false} {
			gate.Set(dozing)
			time.Sleep(time.Second) // virtual time
			synctest.Wait()
			sleeps.Store(0)
			ticks.Store(0)
			time.Sleep(10 * time.Second) // virtual time
			synctest.Wait()
			want := map[bool]int64{false: 100, true: 20}[dozing]
			if sleeps.Load() != want || ticks.Load() != want {
				t.Errorf("dozing %t: %d sleeps and %d ticks, want %d", dozing, sleeps.Load(), ticks.Load(), want)
			}
		}
	})
}

func TestWakingEndsShortSleeps(t *testing.T) {
	var gate doze.Gate
	gate.Set(true)
	_, roused := gate.Delay(time.Millisecond)
	gate.Set(false)
	select {
	case <-roused:
	default:
		t.Error("the sleep goes on")
	}
}

func TestTimersShareWakeUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate doze.Gate
		first := <-gate.NewTicker(doze.Beat).Next()
		time.Sleep(doze.Beat / 3) // virtual time
		gate.Sleep(nil, 2*doze.Beat)
		if got := time.Since(first); got != 2*doze.Beat {
			t.Errorf("the sleep ended %v after a tick, want two beats", got)
		}
	})
}

func TestBusyCallerKeepsItsTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ticker := new(doze.Gate).NewTicker(doze.Beat)
		<-ticker.Next()
		ticker.Next()
		time.Sleep(doze.Beat * 3 / 2) // virtual time
		ticker.Next()
		began := time.Now()
		if <-ticker.Next(); time.Since(began) != 0 {
			t.Errorf("waited %v for an overdue tick", time.Since(began))
		}
	})
}
