package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	rolePollInterval = 25 * time.Millisecond
	// probePatience is how long the old primary may fail to replicate the standby, whose nodes have just been told to
	// keep their changes.
	probePatience = 5 * time.Second
)

// switchover exchanges the roles of a primary and its standby. See docs/decisions/0056.
type switchover struct {
	roleFlags
	// primary is the address of the old primary, and url is where it will find the new one.
	primary, url string
	maxPause     time.Duration
}

// switchedOver is the output of --json.
type switchedOver struct {
	Follow       string  `json:"follow"`
	PauseSeconds float64 `json:"pauseSeconds"`
}

func newSwitchoverCommand() *cobra.Command {
	var s switchover
	cmd := &cobra.Command{
		Use:   "switchover",
		Short: "Swap the roles of a primary and its standby without data loss",
		Long: `Make the primary read-only, wait for the standby at --addr to catch up, and swap their roles. No
base copy is needed. Afterwards, point clients at the new primary.

This machine must reach the HTTP ports of both clusters with the same user and TLS flags. If the
standby does not catch up within --max-pause, the primary becomes writable again. If the command is
interrupted, run it again.`,
		Example: `  katakv switchover --addr standby1:7400
  katakv switchover --addr standby1:7400 --follow katakvs://replicator@standby.example.com:7300`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), s.node.timeout)
			defer cancel()
			pause, err := s.run(ctx, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			text := "Switched over: the cluster at " + s.node.address() + " is the primary. Move clients there.\n" +
				"The old primary is a standby of " + s.url + "."
			if pause > 0 {
				text += fmt.Sprintf("\nWrites were rejected for %v. None was lost.", pause.Round(10*time.Millisecond))
			}
			return s.report(cmd, switchedOver{s.url, pause.Seconds()}, text)
		},
	}
	s.add(cmd, "go ahead although users, scripts, functions or size limits were not replicated")
	flags := cmd.Flags()
	flags.StringVar(&s.primary, "primary", "", "any client port of the primary (default: from the standby's setting)")
	flags.StringVar(&s.url, "follow", "", "URL by which the old primary reaches the new one (default: its plain ports)")
	flags.DurationVar(&s.maxPause, "max-pause", 15*time.Second,
		"maximum time to block writes while the standby catches up")
	return cmd
}

func (s *switchover) run(ctx context.Context, stderr io.Writer) (pause time.Duration, err error) {
	role, err := fetchRole(ctx, s.node.address())
	if err != nil {
		return 0, err
	}
	if err := s.check(&role); err != nil {
		return 0, err
	}
	old, err := s.locate(ctx, &role, stderr)
	if err != nil {
		return 0, err
	}
	var request standby.Promotion
	var closed time.Duration
	if !role.Promoted {
		if err := s.prepare(ctx, &role); err != nil {
			return 0, fmt.Errorf("the switchover has not begun: %w", err)
		}
		if old.Settings.ReadOnly {
			_, _ = fmt.Fprintln(stderr, "katakv: the primary is read-only, but the new primary will accept writes")
		}
		closed = clock.Monotonic()
		if request.From, err = s.drain(ctx, old.Settings.ReadOnly); err != nil {
			return 0, err
		}
	}
	if err := s.post(ctx, standby.PromotePath, request, &role); err != nil {
		return 0, fmt.Errorf("promote the standby: %w\nThe primary stays closed for writes: repeat the command", err)
	}
	if request.From != nil {
		pause = clock.Monotonic() - closed
	}
	if err := s.demote(ctx); err != nil {
		return 0, fmt.Errorf("the standby is promoted, but the old primary does not replicate it yet: %w", err)
	}
	return pause, nil
}

// check returns an error unless the cluster is a healthy standby, or was promoted by a switchover.
func (s *switchover) check(role *standby.Role) error {
	switch {
	case role.Promoted && role.Handover != nil:
	case role.Follow == "" || role.Promoted:
		return errors.New("this cluster is not a standby: give --addr a node of the cluster that is to be the primary")
	case role.Instant.IsZero():
		return standby.ErrInconsistent
	case role.LeftOut != "" && !s.force:
		return fmt.Errorf("not everything is replicated (%s). Correct that, or use --force", role.LeftOut)
	}
	return nil
}

// locate completes the flags --primary and --follow, and returns the state of the old primary.
func (s *switchover) locate(ctx context.Context, role *standby.Role, stderr io.Writer) (*adminapi.ClusterView, error) {
	followed, err := placement.ParseFollowed(role.PrimaryURL)
	if err != nil {
		return nil, err
	}
	view, err := s.node.view(ctx)
	if err != nil {
		return nil, err
	}
	if s.primary != "" {
		followed.Addrs = []string{s.primary}
	}
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.HTTP}}
	addresses, _ := resolveAddresses(ctx, stderr, resolver, followed.Addrs)
	for _, s.primary = range addresses {
		old := &adminapi.ClusterView{}
		limited, cancel := context.WithTimeout(ctx, probePatience)
		err = adminapi.Fetch(limited, s.primary, "/v1/cluster", old)
		if cancel(); err != nil {
			continue
		}
		if old.Cluster != role.Primary.String() {
			return nil, fmt.Errorf("the cluster at %s is not the primary of this standby", s.primary)
		}
		s.url = cmp.Or(old.Settings.Follow, s.url, reverseURL(followed, view))
		return old, nil
	}
	return nil, fmt.Errorf("%w\nA switchover needs the primary. If that is lost, use 'katakv promote'", err)
}

// reverseURL returns the URL of a standby's plain ports, with the scheme and user by which it reaches its primary.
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

// prepare checks that replication works in both directions, before clients notice anything.
func (s *switchover) prepare(ctx context.Context, role *standby.Role) error {
	feed := placement.Change{SetFeed: &placement.SetFeed{Feed: true}}
	if _, err := adminapi.Change(ctx, s.node.address(), feed, true); err != nil {
		return err
	}
	var probed standby.Demoted
	request := standby.Demotion{Follow: s.url, Check: true}
	for deadline := clock.Monotonic() + probePatience; ; <-clock.After(probePatience / 10) {
		err := adminapi.Post(ctx, s.primary, standby.DemotePath, request, &probed)
		if err == nil {
			break
		}
		if ctx.Err() != nil || clock.Monotonic() > deadline {
			return fmt.Errorf("%w\nCheck --follow, and the primary's follow-password-file and follow-ca", err)
		}
	}
	if probed.Primary.Cluster != role.Cluster {
		return fmt.Errorf("%s leads the primary to another cluster than the standby: check --follow", s.url)
	}
	if !s.force {
		if err := s.checkLimits(ctx); err != nil {
			return err
		}
	}
	return awaitRole(ctx, s.node.address(), func(now *standby.Role) bool {
		return !now.Instant.IsZero() && !now.Instant.Equal(role.Instant)
	})
}

// checkLimits refuses a standby whose own size limits would evict keys, which the old primary would then delete too. It
// allows time for a recent change of the primary's limits to arrive.
func (s *switchover) checkLimits(ctx context.Context) error {
	for deadline := clock.Monotonic() + probePatience; ; <-clock.After(probePatience / 10) {
		var primary adminapi.ClusterView
		if err := adminapi.Fetch(ctx, s.primary, "/v1/cluster", &primary); err != nil {
			return err
		}
		view, err := s.node.view(ctx)
		if err != nil {
			return err
		}
		for database, own := range view.Settings.Limits {
			if other := primary.Settings.Limits[database]; own.EvictsMoreThan(other) {
				err = fmt.Errorf("the standby may evict keys that the primary keeps: on the standby, run "+
					"'katakv set max-bytes=%d:%d maxmemory-policy=%d:%v', or use --force",
					database, other.MaxBytes, database, other.Eviction)
			}
		}
		if err == nil || clock.Monotonic() > deadline {
			return err
		}
	}
}

// drain freezes the primary, and waits until the standby has everything. If that fails, it opens the primary again,
// unless that was closed before: an earlier run may be promoting the standby.
func (s *switchover) drain(ctx context.Context, wasClosed bool) (*standby.Frozen, error) {
	frozen, deadline := &standby.Frozen{}, clock.Wall().Add(s.maxPause)
	// Ctrl-C must not abandon this request, which could then close the primary after it was opened again.
	lasting, cancel := context.WithTimeout(context.WithoutCancel(ctx), roleTimeout+s.maxPause)
	defer cancel()
	// So the primary enforces the limit, and gets enough time to learn whether its change was committed.
	path := fmt.Sprint(standby.FreezePath, "?timeout=", max(s.maxPause, katakv.DefaultRequestTimeout))
	err := adminapi.Post(lasting, s.primary, path, struct{}{}, frozen)
	if err == nil {
		limited, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		err = awaitRole(limited, s.node.address(), func(r *standby.Role) bool { return r.Has(frozen) })
	}
	if err == nil {
		return frozen, nil
	}
	if !wasClosed {
		open := placement.Change{SetReadOnly: &placement.SetReadOnly{}}
		if _, failure := adminapi.Change(lasting, s.primary, open, true); failure == nil {
			return nil, fmt.Errorf("the switchover has failed, and the primary accepts writes again: %w", err)
		}
	}
	return nil, fmt.Errorf("the switchover has failed: %w\nThe primary may be closed for writes: repeat the command, "+
		"or run 'katakv set read-only=false' there", err)
}

// demote makes the old primary a standby, and waits until it has applied a cut or begun to copy a shard.
func (s *switchover) demote(ctx context.Context) error {
	var done standby.Demoted
	request := standby.Demotion{Follow: s.url, Lossless: true}
	if err := adminapi.Post(ctx, s.primary, standby.DemotePath, request, &done); err != nil {
		return err
	}
	return awaitRole(ctx, s.primary, func(r *standby.Role) bool {
		return r.Follow != "" && r.Primary != 0 && (r.CatalogEpoch != 0 || r.LeftOut != "" || r.Instant.IsZero())
	})
}

func fetchRole(ctx context.Context, address string) (role standby.Role, err error) {
	err = adminapi.Fetch(ctx, address, standby.RolePath, &role)
	return role, err
}

// awaitRole polls a standby until its role is as wanted, or the context ends.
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
		<-clock.After(rolePollInterval)
	}
	return fmt.Errorf("the standby at %s has not caught up in time: %s", address, problem)
}
