package checktest

import (
	"math"
	"syscall"
	"testing"
	"time"
)

// WantInProportion fails the test if ten times the size takes more than forty times the CPU time, which no machine
// that is busy with other things changes. What grows with the square takes a hundred times as much.
func WantInProportion(t *testing.T, size int, judge func(size int)) {
	t.Helper()
	used := func(size int) time.Duration {
		least := time.Duration(math.MaxInt64)
		for range 3 { // the garbage collector may run in one of them
			before := processorTime(t)
			judge(size)
			least = min(least, processorTime(t)-before)
		}
		return least
	}
	if small, large := used(size), used(10*size); large > 40*small {
		t.Errorf("%d operations on one key took %v of CPU time, and ten times as many took %v", size, small, large)
	}
}

func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
