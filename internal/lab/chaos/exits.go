package chaos

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// fullDiskStop matches the lines by which a node reports that it begins to stop, or exits, because its disk is full.
var fullDiskStop = regexp.MustCompile(
	`(?m)(after a fatal error|^katakv: ).*(free space, then start the node again|no space left on device)`)

// processEnded is called for each process that starts or ends. One that ends by itself, without a fault that explains
// it, is a violation.
func (st *environment) processEnded(e localcluster.Event) {
	if e.Started {
		return
	}
	done := e.Node.Done()
	defer st.change(e.Node.ID, func(c *condition) { c.judged = done })
	switch {
	case e.Meant:
	case st.explained(e):
		st.faults.logf("node %d ended: %v", e.Node.ID, e.Err)
	default:
		st.faults.logf("VIOLATION: node %d exited unexpectedly: %v", e.Node.ID, e.Err)
		st.tally.violate("node %d exited unexpectedly (%v); the end of its log:\n%s",
			e.Node.ID, e.Err, e.Node.LogTail())
	}
}

// explained reports whether a fault explains an exit. A shutdown can outlast the full disk that caused it, so the
// logged reason and the exit code decide, not the time. A panic or a signal has another exit code.
func (st *environment) explained(e localcluster.Event) bool {
	var mayStop bool
	st.change(e.Node.ID, func(c *condition) { mayStop = c.mayStop })
	exit, failed := errors.AsType[*exec.ExitError](e.Err)
	return mayStop || failed && exit.ExitCode() == 1 && st.stopsForFullDisk(e.Node)
}

// awaitJudged waits until processEnded has handled the exit of a node that is down. It must precede every start, or the
// exit could be judged by the condition of the next process.
func (st *environment) awaitJudged(n *localcluster.Node) {
	for done := n.Done(); ; <-clock.After(time.Millisecond) {
		var judged bool
		if st.change(n.ID, func(c *condition) { judged = c.judged == done }); judged {
			return
		}
	}
}

// allowFullDiskExit records that the disk of a node's current process is about to be filled.
func (st *environment) allowFullDiskExit(n *localcluster.Node) {
	log, _ := os.ReadFile(n.Log) // an unreadable log explains no exit
	st.change(n.ID, func(c *condition) {
		if !c.diskFilled {
			c.diskFilled, c.logOffset = true, len(log)
		}
	})
}

// stopsForFullDisk reports whether the disk of a node's current process was filled, and the process has logged that it
// stops for that reason.
func (st *environment) stopsForFullDisk(n *localcluster.Node) bool {
	var now condition
	if st.change(n.ID, func(c *condition) { now = *c }); !now.diskFilled {
		return false
	}
	log, _ := os.ReadFile(n.Log) // an unreadable log explains no exit
	return fullDiskStop.Match(log[min(now.logOffset, len(log)):])
}

// restartAfterFullDisk waits for the exit of a node that stops because its disk was full, and starts it again. It does
// nothing to other nodes. A shutdown that exceeds LivenessLimit is a violation.
func (st *environment) restartAfterFullDisk(n *localcluster.Node) error {
	if !st.stopsForFullDisk(n) {
		return nil
	}
	if n.Running() {
		st.faults.logf("node %d is still stopping because its disk was full", n.ID)
	}
	select {
	case <-n.Done():
	case <-clock.After(LivenessLimit):
		st.tally.violate("node %d began to stop because its disk was full, and has not exited after %v",
			n.ID, LivenessLimit)
		if err := unlessEnded(n, n.Kill()); err != nil {
			return err
		}
	}
	return st.start(n)
}
