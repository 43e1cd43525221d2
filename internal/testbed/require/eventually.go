package require

import (
	"testing"
	"time"
)

// eventuallyPause is the pause between two calls of check.
const eventuallyPause = 20 * time.Millisecond

// Eventually calls check until it returns nil. It fails the test if that takes longer than timeout.
func Eventually(t testing.TB, timeout time.Duration, check func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("still after %v: %v", timeout, err)
		}
		time.Sleep(eventuallyPause)
	}
}
