package backpressure

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
)

// writer sends batches of one size, each after the reply to the one before.
type writer struct {
	bytes int
	// service is how long a batch takes once it may start.
	service time.Duration

	wakeAt, since, longest time.Duration
	waits                  bool
	ticket                 Ticket
	written                int
}

func (w *writer) step(p *Pacer, pressure engine.Pressure) {
	now, sleep := w.wakeAt, time.Duration(0)
	switch {
	case w.waits:
		sleep = p.Remaining(now, pressure, w.ticket)
	case p.TryPass(now, pressure, w.bytes):
		w.since = now
	default:
		w.since = now
		w.ticket, sleep = p.Enter(now, w.bytes)
	}
	w.waits, w.wakeAt = sleep > 0, now+sleep
	if !w.waits {
		w.written, w.longest, w.wakeAt = w.written+w.bytes, max(w.longest, now-w.since), now+w.service
	}
}

// run simulates the writers for a time, and returns their rate.
func run(writers []writer, pressure engine.Pressure, length time.Duration) (bytesPerSecond float64) {
	var p Pacer
	for {
		next := &writers[0]
		for i := range writers {
			if writers[i].wakeAt < next.wakeAt {
				next = &writers[i]
			}
		}
		if next.wakeAt >= length {
			break
		}
		next.step(&p, pressure)
	}
	for _, w := range writers {
		bytesPerSecond += float64(w.written) / length.Seconds()
	}
	return bytesPerSecond
}

func writers(count, bytes int) []writer {
	return slices.Repeat([]writer{{bytes: bytes, service: 100 * time.Microsecond}}, count)
}

func TestWritersGetThePermittedRate(t *testing.T) {
	const pressure = engine.MaxPressure * 2 / 3
	for _, test := range []struct{ count, bytes int }{{1, 40_000}, {8, 40_000}, {50, 300}, {500, 30}, {2, 500_000}} {
		got, want := run(writers(test.count, test.bytes), pressure, 5*time.Second), rateAt(pressure)
		if got < 0.8*want || got > 1.05*want {
			t.Errorf("%+v: %.0f bytes per second, want %.0f", test, got, want)
		}
	}
}

func TestSmallWritesPassABulkLoad(t *testing.T) {
	all := append(writers(8, 100_000), writer{bytes: 30, service: 10 * time.Millisecond})
	run(all, engine.MaxPressure*3/4, 10*time.Second)
	bulk, small := all[0].longest, all[8].longest
	if bulk < 500*time.Millisecond || small > 2*shortestWait {
		t.Errorf("the load waits for up to %v, and the small writes for %v", bulk, small)
	}
}

func TestWaitsEnd(t *testing.T) {
	huge := writers(3, 64<<20)
	run(huge, engine.MaxPressure, 10*time.Second)
	if got := huge[0].longest; got < LongestWait || got > LongestWait+longestStep {
		t.Errorf("the longest wait is %v, want %v", got, LongestWait)
	}

	var p Pacer
	p.TryPass(0, engine.MaxPressure, 1<<20)
	ticket, sleep := p.Enter(0, 1<<20)
	if left := p.Remaining(sleep, 0, ticket); left != 0 || !p.TryPass(sleep, 1, 100) {
		t.Errorf("without pressure the batch waits another %v, or leaves a debt of %.0f bytes", left, p.owed)
	}
}

func TestOfShard(t *testing.T) {
	type pressures = map[katakv.NodeID]engine.Pressure
	shard := &placement.Shard{Replicas: []placement.Replica{{Node: 1}, {Node: 2}, {Node: 3}, {Node: 4, Learner: true}}}
	for name, test := range map[string]struct {
		live pressures
		want engine.Pressure
	}{
		"the leader":              {pressures{1: 9, 2: 0, 3: 0}, 9},
		"one follower":            {pressures{1: 0, 2: 9, 3: 0, 4: 9}, 0},
		"both followers":          {pressures{1: 0, 2: 9, 3: 5, 4: 0}, 5},
		"the only other follower": {pressures{1: 0, 2: 9}, 9},
		"no quorum":               {pressures{1: 9, 4: 9}, 0},
	} {
		if got := OfShard(shard, 1, test.live); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
