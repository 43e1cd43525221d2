package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

// stoppedAdvice tells the operator of a standby what to do once the primary's identity has changed.
const stoppedAdvice = "This standby keeps its data until you decide: 'katakv set follow=none' promotes it; " +
	"'katakv set follow=resync' replaces its data with what the primary has now"

// Status is the progress of replication over a link.
type Status struct {
	standby.Link
	// Point is zero during a base copy.
	standby.Point
	// Nodes are the learned plain ports of the primary.
	Nodes []string
	// Started is set if the standby's keys are copies from the primary.
	Started bool
	// Stopped is set if replication waits for an operator's decision, and Promoted once it has ended.
	Stopped, Promoted bool
	// Problem is why replication is interrupted. LeftOut says what is not replicated, and why.
	Problem, LeftOut string
}

// Address returns a plain port of the primary: the first in the URL, unless the primary's nodes have others by now.
func (s *Status) Address() string {
	followed, err := placement.ParseFollowed(s.Follow)
	if err != nil {
		return "" // the map was checked
	}
	if len(s.Nodes) == 0 || slices.Contains(s.Nodes, followed.Addrs[0]) {
		return followed.Addrs[0]
	}
	return s.Nodes[0]
}

// Status returns the replication progress that this node has last polled, or nil if the cluster is no standby. Progress
// that was polled under other replication settings is not reported.
func (r *Replicator) Status() *Status {
	link := r.link()
	if link.Follow == "" {
		return nil
	}
	if s := r.status.Load(); s != nil && s.Link == link {
		return s
	}
	return &Status{Link: link}
}

func (r *Replicator) refreshStatus(ctx context.Context) {
	if link := r.link(); link.Follow != "" {
		if s, err := r.ReadStatus(ctx, link); err == nil {
			r.status.Store(&s)
		}
	}
}

// ReadStatus reads the standby's replication progress for a link (its replication settings), which need not be the
// current one. If the replication state belongs to another link, it uses that of a stored key copy.
func (r *Replicator) ReadStatus(ctx context.Context, link standby.Link) (Status, error) {
	status := Status{Link: link}
	s, err := standby.ReadState(r.Cluster(ctx))
	if err != nil {
		return status, err
	}
	if s.Continues(link) {
		status.Started, status.Promoted = true, s.Promoted
		status.Problem, status.LeftOut, status.Nodes = s.Problem, s.LeftOut, s.Nodes
		// After 'katakv recover' the cluster has another id and may lack writes, so the stored cut no longer holds.
		if s.Link.By == link.By {
			status.Point = s.Point
		}
		// A newer Resync means that the operator has decided already, although the applier has not stored that yet.
		if status.Stopped = s.Stopped != "" && s.Link.Resync == link.Resync; status.Stopped {
			status.Problem = stoppedProblem(s.Stopped)
		}
		return status, nil
	}
	copied, err := r.readKeyCopy(ctx, link)
	status.Until, status.Problem = copied.Until, copied.Problem
	status.Started, status.Stopped = copied.started(), copied.Import.Stopped != ""
	if status.Stopped {
		status.Problem = stoppedProblem(copied.Import.Stopped)
	}
	return status, err
}

// stoppedProblem describes replication that has stopped for a reason.
func stoppedProblem(reason string) string {
	return fmt.Sprintf("%v: %s. %s", standby.ErrStopped, reason, stoppedAdvice)
}
