package faultfs

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// state holds the faults and decides the result of every operation.
type state struct {
	mu struct {
		sync.Mutex
		faults   Faults
		changed  chan struct{} // closed when faults are replaced
		random   *rand.Rand
		counters Counters
	}
}

func newState(seed uint64) *state {
	s := &state{}
	s.mu.changed = make(chan struct{})
	s.mu.random = rand.New(rand.NewPCG(seed, 0))
	return s
}

// set replaces the injected faults, and wakes hanging syncs so that they continue under the new ones.
func (s *state) set(faults Faults) {
	faults.Within = strings.Trim(faults.Within, "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.faults = faults
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
}

func (s *state) get() Faults {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.faults
}

func (s *state) counters() Counters {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.counters
}

// count updates the counters.
func (s *state) count(change func(*Counters)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.mu.counters)
}

// appliesTo reports whether the faults apply to n.
func (s *state) appliesTo(n *node) bool {
	within := s.get().Within
	return within == "" || n.under(within)
}

// beforeSync injects the configured faults into a sync of the file or directory n: it hangs, delays, and then decides
// whether the sync fails with errno. drop means that the caller must also undo the file's unsynced writes.
func (s *state) beforeSync(ctx context.Context, n *node) (drop bool, errno syscall.Errno) {
	if errno := s.stall(ctx, n); errno != 0 {
		return false, errno
	}
	if !s.appliesTo(n) {
		return false, 0
	}
	faults := s.get()
	if errno := pause(ctx, nil, s.draw(faults.SyncDelay, faults.SyncJitter)); errno != 0 {
		return false, errno
	}
	// The faults are read again, since a test may have replaced them during the delay.
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.faults.ReadOnly:
		s.mu.counters.Refused++
		return false, syscall.EROFS
	case takeFailure(&s.mu.faults.FailSyncs):
		s.mu.counters.FailedSyncs++
		return s.mu.faults.DropUnsynced, syscall.EIO
	}
	return false, 0
}

// stall blocks a sync of the file or directory n for as long as the fault StallSyncs applies to it, like a hung disk.
// It checks again whenever the faults are replaced. It returns EINTR if the calling process is killed meanwhile.
func (s *state) stall(ctx context.Context, n *node) syscall.Errno {
	for {
		if !s.appliesTo(n) {
			return 0
		}
		s.mu.Lock()
		stalls, changed := s.mu.faults.StallSyncs, s.mu.changed
		if stalls {
			s.mu.counters.Stalled++
		}
		s.mu.Unlock()
		if !stalls {
			return 0
		}
		errno := pause(ctx, changed, 0)
		s.count(func(c *Counters) { c.Stalled-- })
		if errno != 0 {
			return errno
		}
	}
}

// beforeWrite injects the configured faults into a write to the file n: a delay, then EIO, EROFS or ENOSPC. It returns
// how many bytes may be written, which is less than requested for the write that fills the simulated disk.
func (s *state) beforeWrite(ctx context.Context, n *node, bytes int) (allowed int, errno syscall.Errno) {
	if !s.appliesTo(n) {
		return bytes, 0
	}
	faults := s.get()
	if errno := pause(ctx, nil, faults.WriteDelay); errno != 0 {
		return 0, errno
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.faults.ReadOnly && takeFailure(&s.mu.faults.FailWrites) {
		s.mu.counters.FailedWrites++
		return 0, syscall.EIO
	}
	taken, errno := s.chargeSpaceLocked(int64(bytes))
	return int(taken), errno
}

// beforeAllocate injects the configured faults into an fallocate of the file n. It charges bytes to the simulated
// disk's free space, and returns ENOSPC if they do not all fit, or EROFS if the disk is read-only.
func (s *state) beforeAllocate(n *node, bytes int64) syscall.Errno {
	if !s.appliesTo(n) {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	taken, errno := s.chargeSpaceLocked(bytes)
	if errno == 0 && taken < bytes { // unlike a write, an allocation succeeds as a whole or not at all
		s.mu.faults.FullAfterBytes += taken
		s.mu.counters.NoSpace++
		return syscall.ENOSPC
	}
	return errno
}

// chargeSpaceLocked charges a write or allocation to the simulated disk's free space, and returns how many of its bytes
// fit. It returns EROFS if the disk is read-only, and ENOSPC if no space is left. Without the fault Full, space is
// unlimited.
func (s *state) chargeSpaceLocked(bytes int64) (int64, syscall.Errno) {
	f := &s.mu.faults
	switch {
	case f.ReadOnly:
		s.mu.counters.Refused++
		return 0, syscall.EROFS
	case !f.Full:
		return bytes, 0
	case f.FullAfterBytes <= 0:
		s.mu.counters.NoSpace++
		return 0, syscall.ENOSPC
	}
	taken := min(bytes, f.FullAfterBytes)
	f.FullAfterBytes -= taken
	return taken, 0
}

// beforeRead injects the fault FailReads into a read of the file n: it returns EIO if the read must fail, and counts
// the failure.
func (s *state) beforeRead(n *node) syscall.Errno {
	if !s.appliesTo(n) {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if takeFailure(&s.mu.faults.FailReads) {
		s.mu.counters.FailedReads++
		return syscall.EIO
	}
	return 0
}

// beforeChange injects the configured faults into a metadata operation on n, such as a create, rename or unlink. It
// returns EROFS if the simulated disk is read-only. grows means that the operation may need another block. Only such
// operations get ENOSPC, so that files can still be deleted from a full disk.
func (s *state) beforeChange(n *node, grows bool) syscall.Errno {
	if !s.appliesTo(n) {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.mu.faults
	switch {
	case f.ReadOnly:
		s.mu.counters.Refused++
		return syscall.EROFS
	case grows && f.Full && f.FullAfterBytes <= 0:
		s.mu.counters.NoSpace++
		return syscall.ENOSPC
	}
	return 0
}

// takeFailure takes one from a count of failures, and reports whether the operation must fail.
func takeFailure(count *int) bool {
	if *count > 0 {
		*count--
		return true
	}
	return *count < 0
}

// draw returns a random duration from delay to delay+jitter.
func (s *state) draw(delay, jitter time.Duration) time.Duration {
	if jitter <= 0 {
		return delay
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return delay + time.Duration(s.mu.random.Int64N(int64(jitter)+1))
}

// killCheck is the time between two checks whether an interrupted caller was killed.
const killCheck = 20 * time.Millisecond

// pause blocks a FUSE request to simulate a slow or hung disk: until changed is closed or, if changed is nil, for d. It
// returns EINTR if the requesting process is killed meanwhile.
func pause(ctx context.Context, changed <-chan struct{}, d time.Duration) syscall.Errno {
	var due <-chan time.Time
	if changed == nil {
		if d <= 0 {
			return 0
		}
		timer := time.NewTimer(d)
		defer timer.Stop()
		due = timer.C
	}
	interrupted := ctx.Done()
	var check <-chan time.Time
	for {
		select {
		case <-changed:
			return 0
		case <-due:
			return 0
		case <-interrupted:
			// Any signal interrupts the request, and Go's runtime sends signals to its own threads. A real sync or
			// write never fails with EINTR, so the wait continues. ctx fires only once, so a kill must be polled for.
			interrupted = nil
			ticker := time.NewTicker(killCheck)
			defer ticker.Stop()
			check = ticker.C
		case <-check:
			if killed(ctx) {
				return syscall.EINTR
			}
		}
	}
}

// killed reports whether the thread that sent a FUSE request has a pending SIGKILL, according to the signal masks in
// /proc. A request that a fault delays must then return, or the process could not exit. A caller that is unknown or
// gone counts as killed.
func killed(ctx context.Context) bool {
	caller, ok := fuse.FromContext(ctx)
	if !ok {
		return true
	}
	status, err := os.ReadFile("/proc/" + strconv.FormatUint(uint64(caller.Pid), 10) + "/status")
	if err != nil {
		return true
	}
	for line := range strings.Lines(string(status)) {
		name, value, _ := strings.Cut(line, ":")
		if name == "SigPnd" || name == "ShdPnd" {
			pending, _ := strconv.ParseUint(strings.TrimSpace(value), 16, 64)
			if pending&(1<<(uint(syscall.SIGKILL)-1)) != 0 {
				return true
			}
		}
	}
	return false
}
