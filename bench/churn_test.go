package bench

import (
	"slices"
	"testing"
	"time"
)

func TestDriftComparesLastPhaseWithSecond(t *testing.T) {
	var rows [][]float64
	for minute := 1; minute <= 30; minute++ {
		rows = append(rows, []float64{7, float64(minute)})
	}
	if got, want := drift(rows), []float64{1, 28.0 / 8}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestChurnRow(t *testing.T) {
	meters := make([]churnMeter, 1)
	meters[0].latencies.Record(4*time.Millisecond, 1000)
	meters[0].writtenBytes = 500
	before := usage{cpu: time.Second, writtenBytes: 1000}
	after := usage{before.at.Add(2 * time.Second), 2 * time.Second, 10_000, 30 << 20, 60 << 20}
	got, want := churnRow(meters, before, after, 3), []float64{500, 4, 500, 1000, 6, 10, 20}
	if left := meters[0].latencies.Count(); !slices.Equal(got, want) || left != 0 {
		t.Errorf("got %v and %d commands in the next interval, want %v and none", got, left, want)
	}
}
