package engine

import "errors"

// ErrNotCached ends a read of [Loader.Cached] that would have to wait for the disk. A scan may have visited keys
// before.
var ErrNotCached = errors.New("the data is not in memory")

// Loader lets a goroutine that must not wait for the disk leave that to others. It reads with Cached. After a miss,
// another goroutine repeats the read with Loading, and then Cached most likely succeeds. Both show the engine's state.
type Loader interface {
	// WaitsForDisk reports whether reads have lately waited for the disk. Otherwise the two readers only cost time.
	WaitsForDisk() bool
	// Cached returns a reader that never waits for the disk, and fails with ErrNotCached instead.
	Cached() Reader
	// Loading returns a reader that keeps for some time what it reads, for Cached.
	Loading() Reader
}
