package main

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSeedIsLimitedByCPUTime(t *testing.T) {
	for _, test := range []struct {
		name       string
		percent    int64 // the worker's share of a core
		runs       time.Duration
		terminated bool
	}{
		{"starved", 2, 5 * seedCPULimit, false},
		{"ends in time", 100, seedCPULimit / 2, false},
		{"endless loop", 100, 2 * seedCPULimit, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const earlierSeeds = time.Hour
				var terminated atomic.Bool
				began := time.Now()
				stop := limitCPU(func() time.Duration {
					return earlierSeeds + time.Duration(int64(time.Since(began))*test.percent/100)
				}, func() { terminated.Store(true) })
				<-time.After(test.runs)
				stop()
				<-time.After(2 * seedCPULimit)
				if terminated.Load() != test.terminated {
					t.Errorf("terminated: %v, want %v", terminated.Load(), test.terminated)
				}
			})
		})
	}
}
