//go:build !portable

package daemon

import (
	"os"
	"runtime/debug"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// defaultSlack is Linux's default timer slack: by how many nanoseconds a thread may be woken late.
	defaultSlack = 50_000
	// nodeSlack is the timer slack of a node. A thread of Go's runtime (sysmon) takes scheduler slots (Ps) back from
	// threads that wait for the disk. While a node writes it wakes every 20 microseconds plus the slack; with the
	// default slack that takes a tenth of the CPU time of a write. The price is that a blocked system call keeps its
	// slot for up to twice the slack, while idle slots take over its goroutines.
	nodeSlack = 1_000_000
	// hugePagesStepBytes is the size of one allocation of growOnHugePages. It is the unit in which Go's heap grows.
	hugePagesStepBytes = 4 << 20
)

// RelaxTimers raises Linux's timer slack, the time by which the kernel may delay a wake-up, so that Go's monitor thread
// (sysmon) wakes less often and uses less CPU time. It then re-executes the program: threads inherit the slack when
// they start, and those of Go's runtime are already running.
//
// A slack other than the default is kept, since the operator has chosen it. That check also keeps the re-executed
// program from looping. The slack is only an optimization, so errors are ignored.
//
// The caller must run on the process's first thread.
func RelaxTimers() {
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || slack != defaultSlack {
		return
	}
	path, err := os.Executable()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, nodeSlack, 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(path, os.Args, os.Environ())
}

// growOnHugePages makes the first bytes of the heap use huge pages of 2 MiB, where Linux leaves that choice to programs
// ("madvise"). Otherwise a growing heap causes a page fault for each 4 KiB: on virtual machines that can take a quarter
// of the CPU time of a write. The function allocates the memory, marks it and frees it, since the runtime reuses the
// same addresses when the heap grows. Marking addresses that the runtime has not mapped yet would have no effect.
//
// The runtime clears a whole allocation, and so makes it resident, if it includes a page that was just freed. The
// memory is therefore allocated in small steps, and each is returned to the kernel before the next: whatever the
// runtime clears, resident memory grows by at most one step.
func growOnHugePages(bytes int64) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // collections would find nothing to free
	steps := make([][]byte, bytes/hugePagesStepBytes)
	for i := range steps {
		steps[i] = make([]byte, hugePagesStepBytes)
		_ = unix.Madvise(steps[i], unix.MADV_DONTNEED) // the pages still read as zeros
	}
	for _, step := range steps {
		_ = unix.Madvise(step, unix.MADV_HUGEPAGE) // only an optimization
	}
	debug.FreeOSMemory()
}
