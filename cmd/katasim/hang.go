package main

import (
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
)

const (
	// seedCPULimit is the CPU time after which a seed counts as an endless loop. It is a hundred times that of an
	// average seed. Real time cannot tell: at low priority on a busy machine, a healthy seed can take minutes.
	seedCPULimit = 3 * time.Minute
	// seedTimeout is the real time after which a worker counts as blocked.
	seedTimeout = 30 * time.Minute
)

// limitCPU calls exceeded when the CPU time that used reports has grown by more than seedCPULimit, unless stop is
// called first.
func limitCPU(used func() time.Duration, exceeded func()) (stop func()) {
	limit, stopped := used()+seedCPULimit, make(chan struct{})
	go func() {
		for used() <= limit {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
			}
		}
		exceeded()
	}()
	return func() { close(stopped) }
}

// timedOut reports whether the seed exceeded seedCPULimit, seedTimeout or the limit of the linearizability checker.
func (r *seedResult) timedOut() bool {
	return strings.Contains(r.Error, "SIGQUIT: quit") || strings.Contains(r.Error, check.TimedOutMessage)
}

// quit ends this process with a dump of its goroutines.
func quit() { _ = syscall.Kill(syscall.Getpid(), syscall.SIGQUIT) }
