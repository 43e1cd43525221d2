package daemon

import (
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/membership"
)

// stopTimeout limits the part of a shutdown that follows the delay and the wait for a quorum. It normally takes
// seconds, but a disk that hangs would block it, and a pod's grace period is a day. The limit is below the 60 s after
// which the systemd unit kills the process, so that the log gives the reason.
const stopTimeout = 50 * time.Second

var errStopTimeout = fmt.Errorf("the shutdown did not finish within %v, so the process exits without it. "+
	"No acknowledged write is lost. Check whether the disk responds", stopTimeout)

// stopNode runs steps, which stop the node and its ports, and returns the error with which the process exits. failure
// is the reason why the node cannot continue, or nil if it was asked to stop. The steps are abandoned after
// stopTimeout.
func stopNode(n *node.Node, failure error, steps func()) error {
	return errors.Join(exitError(failure), withStopTimeout(func() {
		if failure != nil {
			// Stop the replicas first. Otherwise their shards would accept no writes until the ports have closed.
			n.GiveUp()
		}
		steps()
	}))
}

func exitError(failure error) error {
	if _, removed := errors.AsType[*membership.RemovedError](failure); removed || failure == nil {
		return nil // the service manager must not start a removed node again
	}
	return fmt.Errorf("the node stopped: %w", failure)
}

// withStopTimeout runs stop, and abandons it after stopTimeout. The process must then exit, as in a crash.
func withStopTimeout(stop func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		stop()
	}()
	select {
	case <-done:
		return nil
	case <-time.After(stopTimeout):
		return errStopTimeout
	}
}
