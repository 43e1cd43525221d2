package link

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// roleTimeout is how long a step of a change of roles is retried after its first failure: several elections.
	roleTimeout    = 15 * time.Second
	roleRetryPause = 50 * time.Millisecond
)

// The methods in this file need a cluster map. Their errors are a *katakv.Error, after which they may be repeated.

// Role returns the cluster's role in replication: whether it is a standby, of which primary, and how far it has
// replicated.
func (r *Replicator) Role(ctx context.Context) (role standby.Role, err error) {
	err = retry(ctx, func() (err error) { role, err = standby.ReadRole(r.Cluster(ctx)); return err })
	return role, err
}

// currentRole is Role for a promotion, freeze or demotion. It first waits until this node has all committed changes of
// the cluster map, so that the caller does not act on an outdated role.
func (r *Replicator) currentRole(ctx context.Context) (standby.Role, error) {
	if err := retry(ctx, func() error { _, err := r.config.Node.CurrentMap(ctx); return err }); err != nil {
		return standby.Role{}, err
	}
	return r.Role(ctx)
}

// Promote turns a standby cluster into a primary, for a failover or a switchover. In order, it ends replication at a
// consistent snapshot, enables the change feed so that the old primary can later replicate from this cluster, replaces
// size limits that would evict replicated keys, and enables writes. Every step is idempotent, so the operator may
// repeat an interrupted promotion.
func (r *Replicator) Promote(ctx context.Context, p standby.Promotion) (standby.Role, error) {
	role, err := r.currentRole(ctx)
	link := standby.LinkOf(r.config.Node.Map())
	// link.Since is zero unless the cluster is a standby or in the middle of a promotion. If it is zero and the cluster
	// is promoted and writable, this request repeats one that has succeeded.
	switch {
	case err != nil, link.Since == 0 && role.Promoted && !r.config.Node.Map().Settings.ReadOnly:
		return role, err
	case link.Since == 0:
		return role, invalid("this cluster is not a standby: send the command to a node of the standby")
	}
	// Without Force, replication ends first, so that an inconsistent standby is refused before any setting changes.
	// With Force, clearing the setting follow below ends replication (see prepareWrites).
	if !p.Force {
		if err := retry(ctx, func() error { return r.promoteAtCut(ctx, link, p.From) }); err != nil {
			return role, err
		}
	}
	// Unlike administer, Commit does not wait for the other nodes. That is safe: a node accepts writes only under a
	// later cluster map, which also has the feed enabled.
	err = retry(ctx, func() error {
		_, err := r.config.Node.Commit(ctx, func(*placement.Map) (placement.Change, error) {
			return placement.Change{SetFeed: &placement.SetFeed{Feed: true}}, nil
		})
		return err
	})
	var replaced []standby.ReplacedLimit
	if err == nil {
		err = retry(ctx, func() error { return r.replaceUnsafeLimits(ctx, &replaced) })
	}
	if err == nil {
		// Clearing the setting follow makes the node enable writes, and with them eviction. So it comes last.
		err = r.administer(ctx, placement.Change{SetFollow: &placement.SetFollow{}})
	}
	if err != nil {
		return role, err
	}
	role, err = r.Role(ctx)
	role.ReplacedLimits = replaced
	return role, err
}

// replaceUnsafeLimits keeps a promotion from evicting replicated keys. A standby does not enforce its own size limits
// (max-bytes and eviction policy), but will once it accepts writes. Each limit that could evict keys that the primary
// kept is therefore replaced in the cluster map by the primary's limit. The replaced limits are logged, and stored in
// *replaced for the reply to the operator.
func (r *Replicator) replaceUnsafeLimits(ctx context.Context, replaced *[]standby.ReplacedLimit) error {
	m, err := r.config.Node.CurrentMap(ctx)
	if err != nil {
		return err
	}
	state, err := standby.ReadState(r.Cluster(ctx))
	unsafe := state.UnsafeLimits(m)
	if err != nil || len(unsafe) == 0 {
		return err
	}
	// Set the result before the commit. If the commit succeeds but its reply is lost, the caller's retry finds no
	// unsafe limit and returns above, and the operator must still learn what was replaced.
	*replaced = unsafe
	plan := func(*placement.Map) (placement.Change, error) { return standby.ReplaceLimits(unsafe), nil }
	if _, err := r.config.Node.Commit(ctx, plan); err != nil {
		return err
	}
	for _, limit := range unsafe {
		r.config.Logger.Warn("promotion has replaced a size limit", "detail", limit.String())
	}
	return nil
}

// promoteAtCut ends replication with the standby's data at a consistent snapshot (cut) of the primary, and fails if
// there is none. In a switchover, from describes the frozen primary, all of whose writes the standby must have.
func (r *Replicator) promoteAtCut(ctx context.Context, link standby.Link, from *standby.Frozen) (err error) {
	if from != nil {
		_, err = standby.HandOver(r.Cluster(ctx), r.config.Node.Source(ctx), link, from)
	} else {
		_, err = standby.Promote(r.Cluster(ctx), link, false)
	}
	if errors.Is(err, standby.ErrInconsistent) {
		// An error with CodeInvalid ends the caller's retries.
		return invalid("%v. Nothing was changed; --force promotes it anyway", err)
	}
	return err
}

var makeReadOnly = placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}}

// Freeze is the first step of a switchover. It makes a primary read-only and disables expiry, so that no key changes,
// and returns the log positions that the standby must reach before its promotion. The setting read-only=false undoes
// it.
func (r *Replicator) Freeze(ctx context.Context) (frozen standby.Frozen, err error) {
	switch role, err := r.currentRole(ctx); {
	case err != nil:
		return frozen, err
	case role.Follow != "":
		return frozen, invalid("this cluster is itself a standby of %s", role.Follow)
	}
	if err := r.administer(ctx, makeReadOnly); err != nil {
		return frozen, err
	}
	err = retry(ctx, func() (err error) {
		frozen, err = standby.Freeze(r.Cluster(ctx), r.config.Node.Source(ctx))
		return err
	})
	return frozen, err
}

// Demote turns a former primary into a standby of the cluster at d.Follow. Unlike a plain change of the setting follow,
// it accepts a cluster that has keys. After a switchover, replication continues from those keys; otherwise a base copy
// replaces them. Nothing changes until the new primary has answered a test request.
func (r *Replicator) Demote(ctx context.Context, d standby.Demotion) (done standby.Demoted, err error) {
	own, err := r.currentRole(ctx)
	if err != nil {
		return done, err
	}
	if done.Primary, err = r.probe(ctx, d, &own); err != nil {
		return done, err
	}
	if done.Already = own.Follow == d.Follow; done.Already || d.Check {
		return done, nil
	}
	err = retry(ctx, func() (err error) {
		done.BaseCopy, err = standby.PrepareDemotion(r.Cluster(ctx), d, &done.Primary)
		return err
	})
	// The nodes must reject clients' writes before replication starts. A write that followed the first replicated
	// change would make the two clusters differ.
	if err == nil {
		err = r.administer(ctx, makeReadOnly)
	}
	if err != nil {
		return done, err
	}
	// Commit skips the checks of Admit, which would refuse a new standby that has keys.
	return done, retry(ctx, func() error {
		epoch, err := r.config.Node.Commit(ctx, func(*placement.Map) (placement.Change, error) {
			return placement.Change{SetFollow: &placement.SetFollow{Follow: d.Follow}}, nil
		})
		if err != nil {
			return err
		}
		return r.config.Node.AwaitEpoch(ctx, epoch)
	})
}

// probe checks, before a demotion changes anything, that this cluster may and can replicate the cluster at d.Follow,
// and returns that cluster's role. It sends a request for changes without cursors, which transfers no keys but reveals
// a wrong password, missing permissions or a disabled change feed.
func (r *Replicator) probe(ctx context.Context, d standby.Demotion, own *standby.Role) (standby.Role, error) {
	followed, err := placement.ParseFollowed(d.Follow)
	if err != nil {
		return standby.Role{}, invalid("%v", err)
	}
	p := newPrimary(ctx, followed, r.config.Access)
	defer p.http.CloseIdleConnections()
	if own.Follow == d.Follow { // the command is repeated, perhaps long after
		p.cluster, p.learned = own.Primary, own.PrimaryNodes
	}
	var other standby.Role
	if err = p.get(standby.RolePath, &other); err == nil {
		if err := standby.CheckDemotion(d, own, &other); err != nil {
			return other, err
		}
		request := standby.Request{Cluster: other.Cluster, FeatureLevel: r.config.Node.Map().FeatureLevel}
		err = p.Changes(&request, func(*standby.Message) error { return nil })
	}
	if err != nil {
		return other, katakv.Errorf(katakv.CodeTryAgain, "this cluster cannot replicate %s: %v", d.Follow, err)
	}
	return other, nil
}

// prepareWrites must succeed before the setting read-only is cleared. On a former standby it completes the promotion,
// which takes as long as applying the rest of the last cut. On a primary it undoes the freeze of a switchover, if there
// is one. Both enable expiry again.
func (r *Replicator) prepareWrites(ctx context.Context) error {
	return retry(ctx, func() (err error) {
		switch m := r.config.Node.Map(); {
		case m == nil || m.Settings.Follow != "" || !m.Settings.ReadOnly:
		case m.Settings.FollowSince != 0:
			// The setting follow is already cleared, so it is too late to refuse inconsistent data: force is true.
			if _, err = standby.Promote(r.Cluster(ctx), standby.LinkOf(m), true); err == nil {
				err = r.replaceUnsafeLimits(ctx, new([]standby.ReplacedLimit))
			}
		default:
			err = standby.Thaw(r.Cluster(ctx))
		}
		return err
	})
}

// administer changes the cluster map as an operator does, and waits until the change is in force, with retries.
func (r *Replicator) administer(ctx context.Context, c placement.Change) error {
	return retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, roleTimeout)
		defer cancel()
		return r.config.Node.Administer(ctx, c)
	})
}

// retry repeats an idempotent step of a role change, so that the step survives leader elections. It stops on success,
// on an error with CodeInvalid, or roleTimeout after the first failure. Giving up is reported as CodeUnknown, because
// a failed attempt may still have taken effect.
func retry(ctx context.Context, step func() error) error {
	err := step()
	for deadline := clock.Monotonic() + roleTimeout; err != nil; err = step() {
		if errors.Is(err, &katakv.Error{Code: katakv.CodeInvalid}) {
			return err
		}
		if clock.Monotonic() > deadline || !clock.SleepUnless(ctx.Done(), roleRetryPause) {
			return katakv.Errorf(katakv.CodeUnknown, "%v. Repeat the command to finish it", err)
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return katakv.Errorf(katakv.CodeInvalid, format, args...)
}
