package link

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// rolePatience is how long a step of a change of roles is retried after its first failure: several elections.
	rolePatience   = 15 * time.Second
	roleRetryPause = 50 * time.Millisecond
)

// The methods in this file need a cluster map. Their errors are a *katakv.Error, after which they may be repeated.

// Role returns the cluster's role.
func (r *Replicator) Role(ctx context.Context) (role standby.Role, err error) {
	if level := r.config.Node.Map().FeatureLevel; level < feature.PatchStandby {
		return role, invalid("changing roles needs feature level %d, and this cluster has %d: finish its upgrade, or "+
			"promote a standby with 'katakv set follow=none'", feature.PatchStandby, level)
	}
	err = retry(ctx, func() (err error) { role, err = standby.ReadRole(r.Cluster(ctx)); return err })
	return role, err
}

// currentRole is Role for a change of roles, which must be planned on the current cluster map.
func (r *Replicator) currentRole(ctx context.Context) (standby.Role, error) {
	if err := retry(ctx, func() error { _, err := r.config.Node.CurrentMap(ctx); return err }); err != nil {
		return standby.Role{}, err
	}
	return r.Role(ctx)
}

// Promote makes a standby accept writes, and keep its changes for a standby of its own.
func (r *Replicator) Promote(ctx context.Context, p standby.Promotion) (standby.Role, error) {
	role, err := r.currentRole(ctx)
	link := standby.LinkOf(r.config.Node.Map())
	switch {
	case err != nil, link.Since == 0 && role.Promoted && !r.config.Node.Map().Settings.ReadOnly:
		return role, err
	case link.Since == 0:
		return role, invalid("this cluster is not a standby: send the command to a node of the standby")
	}
	if !p.Force { // otherwise the change of the setting does it, after any late writes of the key copy
		if err := retry(ctx, func() error { return r.promoteAtCut(ctx, link, p.From) }); err != nil {
			return role, err
		}
	}
	err = retry(ctx, func() error { // no node need confirm it: the map that opens the cluster includes it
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
		err = r.administer(ctx, placement.Change{SetFollow: &placement.SetFollow{}})
	}
	if err != nil {
		return role, err
	}
	role, err = r.Role(ctx)
	role.ReplacedLimits = replaced
	return role, err
}

// replaceUnsafeLimits replaces the size limits under which a promoted standby would evict keys. It sets replaced before
// it changes the map, so that a retry after a lost reply does not forget them.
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

func (r *Replicator) promoteAtCut(ctx context.Context, link standby.Link, from *standby.Frozen) (err error) {
	if from != nil {
		_, err = standby.HandOver(r.Cluster(ctx), r.config.Node.Source(ctx), link, from)
	} else {
		_, err = standby.Promote(r.Cluster(ctx), link, false)
	}
	if errors.Is(err, standby.ErrInconsistent) {
		return invalid("%v. Nothing was changed; --force promotes it anyway", err)
	}
	return err
}

var closeForWrites = placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}}

// Freeze closes a primary for a switchover. The setting read-only=false opens it again.
func (r *Replicator) Freeze(ctx context.Context) (frozen standby.Frozen, err error) {
	switch role, err := r.currentRole(ctx); {
	case err != nil:
		return frozen, err
	case role.Follow != "":
		return frozen, invalid("this cluster is itself a standby of %s", role.Follow)
	}
	if err := r.administer(ctx, closeForWrites); err != nil {
		return frozen, err
	}
	err = retry(ctx, func() (err error) {
		frozen, err = standby.Freeze(r.Cluster(ctx), r.config.Node.Source(ctx))
		return err
	})
	return frozen, err
}

// Demote makes the cluster a standby, although it has keys.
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
	if err == nil { // no write of a client may come after the first change from the new primary
		err = r.administer(ctx, closeForWrites)
	}
	if err != nil {
		return done, err
	}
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

// probe returns the role of a future primary, once it has served this node an empty request for changes.
func (r *Replicator) probe(ctx context.Context, d standby.Demotion, own *standby.Role) (standby.Role, error) {
	followed, err := placement.ParseFollowed(d.Follow)
	if err != nil {
		return standby.Role{}, invalid("%v", err)
	}
	p := newPrimary(ctx, followed, r.config.Access)
	defer p.http.CloseIdleConnections()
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

// prepareWrites must succeed before a closed cluster that is no standby accepts writes. It takes as long as a former
// standby's last cut takes to apply.
func (r *Replicator) prepareWrites(ctx context.Context) error {
	return retry(ctx, func() (err error) {
		switch m := r.config.Node.Map(); {
		case m == nil || m.Settings.Follow != "" || !m.Settings.ReadOnly || m.FeatureLevel < feature.PatchStandby:
		case m.Settings.FollowSince != 0:
			if _, err = standby.Promote(r.Cluster(ctx), standby.LinkOf(m), true); err == nil {
				err = r.replaceUnsafeLimits(ctx, new([]standby.ReplacedLimit))
			}
		default:
			err = standby.Thaw(r.Cluster(ctx))
		}
		return err
	})
}

func (r *Replicator) administer(ctx context.Context, c placement.Change) error {
	return retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, rolePatience)
		defer cancel()
		return r.config.Node.Administer(ctx, c)
	})
}

// retry repeats a step until it succeeds, is refused as invalid, or has failed for rolePatience.
func retry(ctx context.Context, step func() error) error {
	err := step()
	for deadline := clock.Monotonic() + rolePatience; err != nil; err = step() {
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
