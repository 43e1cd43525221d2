package monitoring

import (
	"testing"
	"time"
)

func TestLatencyClasses(t *testing.T) {
	for us := uint64(0); us < 1<<20; us = us*17/16 + 1 {
		class := latencyBucket(time.Duration(us) * time.Microsecond)
		limit, least := bucketLimit(class), uint64(0)
		if class > 0 {
			least = bucketLimit(class - 1)
		}
		if us < least || us >= limit || limit-least > us/latencySteps+1 {
			t.Errorf("%d µs are in class %d, from %d to %d", us, class, least, limit)
		}
	}
	if got := latencyBucket(time.Hour); got != latencyBuckets-1 {
		t.Errorf("an hour is in class %d", got)
	}
	var l latencies
	l.add(90, 10*time.Microsecond)
	l.add(10, 1000*time.Microsecond)
	if p50, p99 := l.percentile(50), l.percentile(99); p50 != 11 || p99 != 1024 {
		t.Errorf("got %d and %d µs, want 11 and 1024", p50, p99)
	}
	if got := l.histogramRows(); len(got) != 2 || got[0] != (histogramRow{16, 90}) || got[1] != (histogramRow{1024, 100}) {
		t.Errorf("got %v", got)
	}
}

func TestPace(t *testing.T) {
	var p commandRate
	p.add(time.Unix(7, 0), 5)
	p.add(time.Unix(7, 9e8), 5)
	p.add(time.Unix(8, 0), 1)
	for second, want := range map[int64]int64{7: 0, 8: 10, 9: 1, 10: 0, 12: 0} {
		if got := p.lastSecond(time.Unix(second, 1)); got != want {
			t.Errorf("in second %d: got %d, want %d", second, got, want)
		}
	}
}
