package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	rolePollInterval = 25 * time.Millisecond
	// probeTimeout bounds the retries of the checks before a switchover. The old primary's test request to the standby
	// may fail at first, because the standby's change feed has only just been enabled.
	probeTimeout = 5 * time.Second
	// reopenTimeout covers the elections that may delay freezing the primary and reopening it.
	reopenTimeout = 2 * time.Minute
)

// Switchover describes one exchange of roles.
type Switchover struct {
	// Standby is an HTTP address of the cluster that becomes the primary.
	Standby string
	// Primary is an address of the old primary, and Follow the URL at which it reaches the new one. Both are optional;
	// Run sets them to the values that it uses.
	Primary, Follow string
	// Force accepts a standby that lacks users, scripts, functions or size limits.
	Force bool
	// Timeout bounds the whole switchover, and MaxPause the time for which the standby may catch up.
	Timeout, MaxPause time.Duration
	// Resolve returns the HTTP addresses of the nodes with the given client addresses.
	Resolve func(context.Context, []string) []string
	Warn    func(message string)
}

// Run swaps the roles of a primary cluster and its standby without losing a write, and returns how long writes were
// rejected. It freezes the primary, waits for the standby to catch up, promotes the standby, and makes the old primary
// replicate it. Each step can be repeated, so Run also completes an interrupted switchover.
func (s *Switchover) Run(ctx context.Context) (pause time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	role, err := fetchRole(ctx, s.Standby)
	if err != nil {
		return 0, err
	}
	if err := s.check(&role); err != nil {
		return 0, err
	}
	old, err := s.locate(ctx, &role)
	if err != nil {
		return 0, err
	}
	var request standby.Promotion
	var closed time.Duration
	if !role.Promoted { // otherwise an interrupted run has already drained the primary
		if err := s.prepare(ctx, &role); err != nil {
			return 0, fmt.Errorf("the switchover has not begun: %w", err)
		}
		if old.Settings.ReadOnly {
			s.Warn("the primary is read-only, but the new primary will accept writes")
		}
		closed = clock.Monotonic()
		if request.From, err = s.drain(ctx, old.Settings.ReadOnly); err != nil {
			return 0, err
		}
	}
	if err := adminapi.Post(ctx, s.Standby, standby.PromotePath, request, &role); err != nil {
		return 0, fmt.Errorf("promote the standby: %w\nThe primary remains read-only: repeat the command", err)
	}
	for _, limit := range role.ReplacedLimits {
		s.Warn(limit.String())
	}
	if request.From != nil {
		pause = clock.Monotonic() - closed
	}
	if err := s.demote(ctx); err != nil {
		return 0, fmt.Errorf("the standby is promoted, but the old primary does not replicate it yet: %w", err)
	}
	return pause, nil
}

// check returns an error unless the cluster with this role can become the primary. It must be a standby with consistent
// data that, without Force, replicates everything. A cluster that an interrupted switchover has already promoted also
// passes.
func (s *Switchover) check(role *standby.Role) error {
	switch {
	case role.Promoted && role.Handover != nil:
	case role.Follow == "" || role.Promoted:
		return errors.New("this cluster is not a standby: set --addr to a node of the standby")
	case role.Instant.IsZero():
		return standby.ErrInconsistent
	case role.LeftOut != "" && !s.Force:
		return fmt.Errorf("not everything is replicated (%s). Correct that, or use --force", role.LeftOut)
	}
	return nil
}

// locate finds a reachable node of the old primary, verifies that it belongs to the cluster that the standby
// replicates, and returns its view of that cluster. It stores the node's HTTP address in s.Primary. In s.Follow it
// stores the URL from which the old primary will replicate the new one.
func (s *Switchover) locate(ctx context.Context, role *standby.Role) (*adminapi.ClusterView, error) {
	followed, err := placement.ParseFollowed(role.PrimaryURL)
	if err != nil {
		return nil, err
	}
	view, err := adminapi.FetchCluster(ctx, s.Standby, s.Timeout)
	if err != nil {
		return nil, err
	}
	// The learned nodes come first: those in the URL may have been replaced.
	addrs := slices.Clone(role.PrimaryNodes)
	for _, addr := range followed.Addrs {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	if s.Primary != "" {
		addrs = []string{s.Primary}
	}
	for _, s.Primary = range s.Resolve(ctx, addrs) {
		var old *adminapi.ClusterView
		if old, err = adminapi.FetchCluster(ctx, s.Primary, probeTimeout); err != nil {
			continue
		}
		if old.Cluster != role.Primary.String() {
			err = fmt.Errorf("the cluster at %s is not the primary of this standby", s.Primary)
			continue
		}
		// If an interrupted run has already demoted the old primary, keep the URL that it replicates from.
		s.Follow = cmp.Or(old.Settings.Follow, s.Follow, reverseURL(followed, view))
		return old, nil
	}
	return nil, fmt.Errorf("%w\nA switchover needs the primary. Name one of its nodes with --primary. "+
		"If it is lost, use 'katakv promote'", err)
}

// reverseURL returns the URL from which the old primary will replicate after a switchover. It lists the plain ports of
// the standby's nodes in view that are not dead, with the scheme and user of followed, the URL by which the standby
// reaches its primary.
func reverseURL(followed placement.Followed, view *adminapi.ClusterView) string {
	const maxAddresses = 5 // enough to survive failures, and short enough for the setting
	url := "katakv://"
	if followed.TLS {
		url = "katakvs://"
	}
	if followed.User != "" {
		url += followed.User + "@"
	}
	var addresses []string
	for i := range view.Nodes {
		if n := &view.Nodes[i]; n.State != placement.NodeDead.String() && len(addresses) < maxAddresses {
			addresses = append(addresses, n.Addresses.Plain)
		}
	}
	return url + strings.Join(addresses, ",")
}

// prepare checks that replication works in both directions, before the switchover rejects any write. It enables the
// standby's change feed, and has the primary send a test request to the standby, so that wrong addresses and passwords
// show now. role is the standby's role from the start of the switchover.
func (s *Switchover) prepare(ctx context.Context, role *standby.Role) error {
	feed := placement.Change{SetFeed: &placement.SetFeed{Feed: true}}
	if _, err := adminapi.Change(ctx, s.Standby, feed, true); err != nil {
		return err
	}
	var probed standby.Demoted
	request := standby.Demotion{Follow: s.Follow, Check: true}
	for deadline := clock.Monotonic() + probeTimeout; ; <-clock.After(probeTimeout / 10) {
		err := adminapi.Post(ctx, s.Primary, standby.DemotePath, request, &probed)
		if err == nil {
			break
		}
		if ctx.Err() != nil || clock.Monotonic() > deadline {
			return fmt.Errorf("%w\nCheck --follow, and the primary's follow-password-file and follow-ca", err)
		}
	}
	if probed.Primary.Cluster != role.Cluster {
		return fmt.Errorf("%s points to a cluster other than the standby: check --follow", s.Follow)
	}
	if !s.Force {
		if err := s.checkLimits(ctx); err != nil {
			return err
		}
	}
	// Instant is the time of the standby's latest cut. A new one proves that the standby is still replicating.
	return awaitRole(ctx, s.Standby, func(now *standby.Role) bool {
		return !now.Instant.IsZero() && !now.Instant.Equal(role.Instant)
	})
}

// checkLimits returns an error if the standby's own size limits would evict keys that the primary keeps. The promotion
// would replace such limits, which the operator must allow with Force. The check is repeated for probeTimeout, because
// a recent change of the primary's limits may not have been replicated yet.
func (s *Switchover) checkLimits(ctx context.Context) error {
	for deadline := clock.Monotonic() + probeTimeout; ; <-clock.After(probeTimeout / 10) {
		var primary adminapi.ClusterView
		if err := adminapi.Fetch(ctx, s.Primary, "/v1/cluster", &primary); err != nil {
			return err
		}
		view, err := adminapi.FetchCluster(ctx, s.Standby, s.Timeout)
		if err != nil {
			return err
		}
		for database, own := range view.Settings.Limits {
			if other := primary.Settings.Limits[database]; own.EvictsMoreThan(other) {
				err = fmt.Errorf("the standby may evict keys that the primary keeps: on the standby, run "+
					"'katakv set %s', or let --force do that", other.Setting(uint8(database)))
			}
		}
		if err == nil || clock.Monotonic() > deadline {
			return err
		}
	}
}

// drain freezes the primary, which stops writes and expiry, and waits up to MaxPause until the standby has applied all
// its writes. It returns the primary's final log positions, for the promotion. After a failure it makes the primary
// writable again, unless wasReadOnly says that the primary was read-only before.
func (s *Switchover) drain(ctx context.Context, wasReadOnly bool) (*standby.Frozen, error) {
	frozen, deadline := &standby.Frozen{}, clock.Wall().Add(s.MaxPause)
	// Ctrl-C must not abandon the freeze request, which could otherwise take effect after writes were enabled again.
	lasting, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTimeout+s.MaxPause)
	defer cancel()
	// The primary therefore enforces the timeout itself. It gets at least a request timeout, to learn whether its
	// change was committed.
	path := fmt.Sprint(standby.FreezePath, "?timeout=", max(s.MaxPause, katakv.DefaultRequestTimeout))
	err := adminapi.Post(lasting, s.Primary, path, struct{}{}, frozen)
	if err == nil {
		limited, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		err = awaitRole(limited, s.Standby, func(r *standby.Role) bool { return r.CaughtUpWith(frozen) })
	}
	if err == nil {
		return frozen, nil
	}
	// A primary that was already read-only stays so: an earlier run may be promoting the standby.
	if !wasReadOnly {
		open := placement.Change{SetReadOnly: &placement.SetReadOnly{}}
		if _, failure := adminapi.Change(lasting, s.Primary, open, true); failure == nil {
			return nil, fmt.Errorf("the switchover has failed, and the primary accepts writes again: %w", err)
		}
	}
	return nil, fmt.Errorf("the switchover has failed: %w\nThe primary may be read-only: "+
		"repeat the command, or run 'katakv set read-only=false' there", err)
}

// demote is the last step of a switchover: it makes the old primary a standby of the new one, continuing from its own
// data. It waits until replication has visibly begun: the old primary has applied a cut of the new one, which brings
// its users and settings (CatalogEpoch) or a report of what is not replicated (LeftOut), or it has begun to copy a
// shard, and so has no consistent snapshot (Instant).
func (s *Switchover) demote(ctx context.Context) error {
	var done standby.Demoted
	request := standby.Demotion{Follow: s.Follow, Lossless: true}
	if err := adminapi.Post(ctx, s.Primary, standby.DemotePath, request, &done); err != nil {
		return err
	}
	return awaitRole(ctx, s.Primary, func(r *standby.Role) bool {
		return r.Follow != "" && r.Primary != 0 && (r.CatalogEpoch != 0 || r.LeftOut != "" || r.Instant.IsZero())
	})
}

func fetchRole(ctx context.Context, address string) (role standby.Role, err error) {
	err = adminapi.Fetch(ctx, address, standby.RolePath, &role)
	return role, err
}

// awaitRole polls the replication role of the standby at address until wanted returns true. If ctx ends first, the
// error has the last problem that the standby reported, or the last failure to reach it.
func awaitRole(ctx context.Context, address string, wanted func(*standby.Role) bool) error {
	problem := "it is lagging"
	for ctx.Err() == nil {
		switch role, err := fetchRole(ctx, address); {
		case err == nil && wanted(&role):
			return nil
		case err == nil:
			problem = cmp.Or(role.Problem, problem)
		case ctx.Err() == nil:
			problem = err.Error()
		}
		clock.SleepUnless(ctx.Done(), rolePollInterval)
	}
	return fmt.Errorf("the standby at %s has not caught up in time: %s", address, problem)
}
