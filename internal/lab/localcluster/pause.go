package localcluster

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/system"
)

// maxPauseWait limits the wait for a pause to take effect, because the thread that receives the signal may be blocked
// on a stalled disk.
const maxPauseWait = time.Minute

// Pause suspends the node's process, and waits as [PauseProcess] does.
func (n *Node) Pause() error {
	if err := n.BeginPause(); err != nil {
		return err
	}
	return awaitStop(system.Proc(), n.PID())
}

// BeginPause sends SIGSTOP without waiting for the process to stop.
func (n *Node) BeginPause() error { return n.signal(syscall.SIGSTOP) }

// PauseProcess suspends a process, like a debugger or an overloaded machine. The process answers requests until the
// thread that receives the signal is scheduled. On systems with /proc, PauseProcess waits for that, and returns an
// error if the process does not stop.
func PauseProcess(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause process %d: %w", p.Pid, err)
	}
	return awaitStop(system.Proc(), p.Pid)
}

// awaitStop polls /proc until SIGSTOP has taken effect on a process, for at most maxPauseWait. Until then the process
// may still answer requests. proc is nil on systems without /proc, where awaitStop returns at once.
func awaitStop(proc fs.FS, pid int) error {
	for deadline := time.Now().Add(maxPauseWait); proc != nil && stillRunning(proc, pid); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d is still running %v after SIGSTOP", pid, maxPauseWait)
		}
	}
	return nil
}

// Resume continues a paused process.
func (n *Node) Resume() error { return n.signal(syscall.SIGCONT) }

// stillRunning reports whether a process exists and has not been stopped by SIGSTOP yet. One thread in state T
// (stopped) is enough: the others then stop before they return to user mode.
func stillRunning(proc fs.FS, pid int) bool {
	threads, _ := fs.Glob(proc, fmt.Sprintf("%d/task/*/status", pid)) // only a malformed pattern is an error
	for _, thread := range threads {
		if status, err := fs.ReadFile(proc, thread); err == nil && bytes.Contains(status, []byte("\nState:\tT")) {
			return false
		}
	}
	return len(threads) > 0
}
