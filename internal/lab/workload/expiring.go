package workload

import (
	"fmt"
	"strconv"
	"time"
)

// ClockTolerance is how early or late a TTL or a timeout may end: nodes accept clocks that differ by as much.
const ClockTolerance = 2500 * time.Millisecond

// ExpiringKey is a key that is written once with a TTL, and then read by one request at a time. It must expire on time
// and never reappear.
type ExpiringKey struct {
	Key string
	TTL time.Duration
	// Call and Return are when the write was sent and acknowledged.
	Call, Return time.Duration
	// WrongClocks means that a node may have a wrong clock, so that the key may expire at any time.
	WrongClocks bool
	// Misses counts the reads that found the key expired.
	Misses int
}

// Set returns the command that writes the key.
func (k *ExpiringKey) Set() Command {
	return Command{"set", k.Key, "v", "px", strconv.FormatInt(k.TTL.Milliseconds(), 10)}
}

// Observe checks and records a read of a key with a TTL, which was sent at call and answered at end. The key must never
// reappear. Unless a node may have a wrong clock, it must also expire TTL after its write, which was sent at k.Call and
// acknowledged at k.Return.
func (k *ExpiringKey) Observe(exists bool, call, end time.Duration) error {
	if !exists {
		k.Misses++
	}
	switch {
	case exists && k.Misses > 0:
		return fmt.Errorf("key %q reappeared after it had expired", k.Key)
	case k.WrongClocks:
	case exists && call > k.Return+k.TTL+ClockTolerance:
		return fmt.Errorf("key %q with a TTL of %v still exists after %v", k.Key, k.TTL, call-k.Return)
	case !exists && end < k.Call+k.TTL-ClockTolerance:
		return fmt.Errorf("key %q with a TTL of %v is gone after %v", k.Key, k.TTL, end-k.Call)
	}
	return nil
}
