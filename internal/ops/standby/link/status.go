package link

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/ops/standby"
)

// stoppedAdvice tells the operator of a standby what to do once the primary's identity has changed.
const stoppedAdvice = "This standby keeps its data until you decide: 'katakv set follow=none' promotes it; " +
	"'katakv set follow=resync' replaces its data with what the primary has now"

// Status is the progress of replication over a link.
type Status struct {
	standby.Link
	// Point is zero during a base copy. Its Instant is also zero unless Patches is set.
	standby.Point
	// Patches is set once the standby applies key patches, and no longer copies keys with package keycopy.
	Patches bool
	// Started is set if the standby's keys are copies from the primary.
	Started bool
	// Stopped is set if replication waits for an operator's decision, and Promoted once it has ended.
	Stopped, Promoted bool
	// Problem is why replication is interrupted. LeftOut says what is not replicated, and why.
	Problem, LeftOut string
}

// Status returns the progress as this node has last read it, or nil if the cluster is no standby.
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

// ReadStatus reads the progress over a link from the cluster. The link need not be the present one.
func (r *Replicator) ReadStatus(ctx context.Context, link standby.Link) (Status, error) {
	status := Status{Link: link}
	if r.config.Node.Map().FeatureLevel >= feature.PatchStandby {
		s, err := standby.ReadState(r.Cluster(ctx))
		if err != nil {
			return status, err
		}
		if s.Continues(link) {
			status.Patches, status.Started, status.Promoted = true, true, s.Promoted
			status.Problem, status.LeftOut = s.Problem, s.LeftOut
			if s.Link.By == link.By {
				status.Point = s.Point
			}
			if status.Stopped = s.Stopped != "" && s.Link.Resync == link.Resync; status.Stopped {
				status.Problem = fmt.Sprintf("%v: %s. %s", standby.ErrStopped, s.Stopped, stoppedAdvice)
			}
			return status, nil
		}
	}
	s, err := r.readKeyCopy(ctx, link)
	status.Until, status.Problem = s.Until, s.Problem
	status.Started, status.Stopped = s.started(), s.Import.Stopped != ""
	return status, err
}
