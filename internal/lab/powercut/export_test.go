package powercut

import "time"

// SetCopiesTimeout changes how long a disk waits for other mounts of it, and returns what it was.
func SetCopiesTimeout(d time.Duration) (before time.Duration) {
	before, namespaceTimeout = namespaceTimeout, d
	return before
}
