package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
)

func TestIdleWatch(t *testing.T) {
	var w idleWatch
	var cpu time.Duration
	var releases []int
	resident := int64(50 << 20)
	for second := 1; second <= 100; second++ {
		if second > 30 && second <= 60 && second%5 == 0 { // bursts with short pauses
			cpu, resident = cpu+time.Second/2, 150<<20
		}
		if w.step(cpu, 0, func() int64 { return resident }) {
			resident = 30 << 20
			w, releases = idleWatch{cpu: cpu, released: resident}, append(releases, second)
		}
	}
	if want := []int{startIntervals, 60 + loadIntervals}; !slices.Equal(releases, want) {
		t.Errorf("got releases at %v, want %v", releases, want)
	}
}

func TestDerivedLimitRises(t *testing.T) {
	memory := config.Memory{GoLimitBytes: 120 << 20, GoCeilingBytes: 600 << 20}
	for live, want := range map[int64]int64{60: 120, 150: 200, 900: 600} {
		if got := heapLimit(live<<20, memory) >> 20; got != want {
			t.Errorf("%d MiB live: got a limit of %d MiB, want %d", live, got, want)
		}
	}
}

func TestSmallApplicationIsNotIdle(t *testing.T) {
	var w idleWatch
	for second := range uint64(2 * loadIntervals) {
		if w.step(0, 16*(second+1), heldBytes) {
			t.Fatalf("memory is released after %d s with 16 writes a second", second)
		}
	}
}
