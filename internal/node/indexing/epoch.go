package indexing

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/search/block"
)

// epochLength is how long a block counts as verified at most. The kernel drops a page so soon after its use only if
// memory is short, and then the major page faults of the process end the epoch earlier.
const epochLength = 10 * time.Second

// epochs decides when the blocks of mapped files have to be verified again.
type epochs struct {
	current   block.Epoch
	nextCheck atomic.Int64
	// end is when the current epoch ends, unless the process has more than majorFaults before.
	end, majorFaults atomic.Int64
}

// Epoch implements [indexer.Files].
func (e *epochs) Epoch() *block.Epoch { return &e.current }

// RenewEpoch implements [indexer.Files]. An epoch is the period for which a verified block of a mapped index file is
// trusted. The kernel can drop a page and read it from the disk again without notice. So RenewEpoch starts a new epoch,
// which forces new checksum checks, after any major page fault of the process and after epochLength.
func (e *epochs) RenewEpoch() {
	if !claim(&e.nextCheck, pollInterval) {
		return
	}
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for invalid arguments
	now := clock.Monotonic()
	if e.majorFaults.Swap(usage.Majflt) != usage.Majflt || now >= time.Duration(e.end.Load()) {
		e.current.Advance()
		e.end.Store(int64(now + epochLength))
	}
}
