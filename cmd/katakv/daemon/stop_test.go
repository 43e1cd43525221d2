package daemon

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestStopTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := false
		err := stopNode(nil, nil, func() {
			time.Sleep(stopTimeout - time.Second)
			stopped = true
		})
		if err != nil || !stopped {
			t.Errorf("a slow stop: got %v, finished %v; want it to finish", err, stopped)
		}

		disk, start := make(chan struct{}), time.Now()
		defer close(disk)
		err = stopNode(nil, nil, func() { <-disk })
		if !errors.Is(err, errStopTimeout) || time.Since(start) != stopTimeout {
			t.Errorf("a stop that hangs: got %v after %v, want a timeout after %v", err, time.Since(start), stopTimeout)
		}
	})
}
