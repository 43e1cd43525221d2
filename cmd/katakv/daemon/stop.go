package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/store/datadir"
)

// stopTimeout limits the part of a shutdown that follows the delay and the wait for a quorum. It normally takes
// seconds, but a disk that hangs would block it, and a pod's grace period is a day. The limit is below the 60 s after
// which the systemd unit kills the process, so that the log gives the reason.
const stopTimeout = 50 * time.Second

var errStopTimeout = fmt.Errorf("the shutdown did not finish within %v, so the process exits without it. "+
	"No acknowledged write is lost. Check whether the disk responds", stopTimeout)

type stopper interface{ Stop() }

// servers are those of a running node.
type servers struct {
	// writers accept the writes of clients.
	writers        []stopper
	sentinel, http stopper
	// tasks are the other goroutines that use the node.
	tasks *sync.WaitGroup
}

// shutDown stops a node that has served clients, and returns the error with which the process exits.
//
// First the client ports answer their running requests and close. The final snapshot follows, which takes as long as
// the data needs. Then the node hands over any leadership that it still has. The HTTP port stops last, to report the
// node's health until then, unless a restore could still write through it after the snapshot.
func shutDown(n *node.Node, cfg *Config, mode mode, failure error, logger *slog.Logger, s servers) error {
	if cfg.Redis != nil {
		s.writers = append(s.writers, s.http)
	}
	err := stopNode(n, failure, func() {
		for _, server := range s.writers {
			s.tasks.Go(server.Stop)
		}
		s.tasks.Wait()
		s.sentinel.Stop()
	})
	if errors.Is(err, errStopTimeout) {
		return err
	}
	note := mode.endServing(n, failure != nil)
	return errors.Join(err, withStopTimeout(func() {
		var err error
		if failure == nil {
			err = n.RecordApplied()
		}
		n.Stop()
		s.http.Stop()
		if failure == nil {
			if err = cmp.Or(datadir.RecordStop(cfg.Data, note), err); err != nil {
				logger.Warn("could not record the stop, so the next start may treat it as a crash", "error", err)
			}
		}
		logger.Info("stopped")
	}))
}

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
