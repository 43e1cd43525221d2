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

// processEnded is the local cluster's event handler, and classifies each exit of a node's process. An exit is a
// violation unless the harness asked for it (e.Meant) or an injected fault explains it.
func (st *environment) processEnded(e localcluster.Event) {
	if e.Started {
		return
	}
	// The Done channel identifies the process. Storing it lets awaitExitHandled, and so the node's restart, continue.
	done := e.Node.Done()
	defer st.change(e.Node.ID, func(c *condition) { c.judged = done })
	switch {
	case e.Meant:
	case st.exitExpected(e):
		st.faults.logf("node %d ended: %v", e.Node.ID, e.Err)
	default:
		st.faults.logf("VIOLATION: node %d exited unexpectedly: %v", e.Node.ID, e.Err)
		st.tally.violate("node %d exited unexpectedly (%v); the end of its log:\n%s",
			e.Node.ID, e.Err, e.Node.LogTail())
	}
}

// exitExpected reports whether an injected fault accounts for a node's exit: either the fault allows any exit, or the
// node stopped cleanly because its disk was filled. Such a shutdown can outlast the full disk, so the logged reason and
// exit code 1 decide, not the time. A panic or a signal has another exit code.
func (st *environment) exitExpected(e localcluster.Event) bool {
	var mayStop bool
	st.change(e.Node.ID, func(c *condition) { mayStop = c.mayStop })
	exit, failed := errors.AsType[*exec.ExitError](e.Err)
	return mayStop || failed && exit.ExitCode() == 1 && st.stopsForFullDisk(e.Node)
}

// awaitExitHandled waits until processEnded has classified the last exit of a stopped node as expected or as a
// violation. It must precede every restart, which resets the node's record of faults: an expected exit could then look
// unexpected.
func (st *environment) awaitExitHandled(n *localcluster.Node) {
	for done := n.Done(); ; <-clock.After(time.Millisecond) {
		var judged bool
		if st.change(n.ID, func(c *condition) { judged = c.judged == done }); judged {
			return
		}
	}
}

// allowFullDiskExit records that a node's disk is about to be filled, so that a shutdown for that reason is no
// violation. It remembers the length of the node's log, because only later lines may explain the exit.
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

// restartAfterFullDisk restarts a node that has logged that it is shutting down because the harness filled its disk. It
// does nothing to other nodes. It waits for the exit first, because start skips a node that is still running. A
// shutdown that exceeds LivenessLimit is a violation, and the node is then killed.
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
		if err := ignoreIfExited(n, n.Kill()); err != nil {
			return err
		}
	}
	return st.start(n)
}
