package localcluster

import (
	"bytes"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/system"
)

// maxPauseWait limits the wait for a pause to take effect, because the thread that receives the signal may be blocked
// on a stalled disk.
const maxPauseWait = 5 * time.Second

// Pause suspends the process, like a debugger or an overloaded machine. The process answers requests until the thread
// that receives the signal is scheduled, so Pause waits for that on systems with /proc.
func (n *Node) Pause() error {
	if err := n.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	proc, deadline := system.Proc(), clock.Monotonic()+maxPauseWait
	for proc != nil && executes(proc, n.PID()) && clock.Monotonic() < deadline {
		<-clock.After(time.Millisecond)
	}
	return nil
}

// Resume continues a paused process.
func (n *Node) Resume() error { return n.signal(syscall.SIGCONT) }

// executes reports whether a process exists and none of its threads has stopped. Once one has, the others stop before
// they return to user mode.
func executes(proc fs.FS, pid int) bool {
	threads, _ := fs.Glob(proc, fmt.Sprintf("%d/task/*/status", pid)) // only a malformed pattern is an error
	for _, thread := range threads {
		if status, err := fs.ReadFile(proc, thread); err == nil && bytes.Contains(status, []byte("\nState:\tT")) {
			return false
		}
	}
	return len(threads) > 0
}
