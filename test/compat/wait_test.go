package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// poll returns once done does. Unlike require.Eventually, it may be called from any goroutine.
func poll(done func() bool) {
	for !done() {
		time.Sleep(10 * time.Millisecond) // real time: polling interval
	}
}

// holdsWithin polls a condition, and reports whether it held before the timeout.
func holdsWithin(timeout time.Duration, holds func() bool) (held bool) {
	began := time.Now()
	poll(func() bool {
		held = holds()
		return held || time.Since(began) > timeout
	})
	return held
}

// suspend sends SIGSTOP to a process, or to the process group -pid. With /proc, it waits until the signal has taken effect.
func suspend(t *testing.T, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Errorf("suspend process %d: %v", pid, err)
	} else if !holdsWithin(stallTimeout, func() bool { return !executes(pid) }) {
		t.Errorf("process %d is still running %v after SIGSTOP", pid, stallTimeout)
	}
}

// executes reports whether a process, or a member of the process group -pid, is running or in an interruptible sleep.
func executes(pid int) bool {
	const state, group = 0, 2 // positions after the name of the command; see proc(5)
	pattern := "[0-9]*"
	if pid > 0 {
		pattern = strconv.Itoa(pid)
	}
	paths, _ := filepath.Glob("/proc/" + pattern + "/stat") // only a malformed pattern is an error
	for _, path := range paths {
		stat, _ := os.ReadFile(path) // empty if the process has exited
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) > group && (pid > 0 || fields[group] == strconv.Itoa(-pid)) && strings.ContainsAny(fields[state], "RS") {
			return true
		}
	}
	return false
}
