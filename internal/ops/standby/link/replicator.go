package link

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// CutInterval is the time from one cut to the next. Each cut pauses the primary's writes for a few round trips.
	CutInterval = time.Second
	// cutSkew keeps cuts out of step with the archives' restore points, which also come once a second. Otherwise they
	// could collide many times in a row.
	cutSkew = CutInterval / 16
	// retryPause follows a failed step.
	retryPause = CutInterval / 2
	// statusInterval is how often every node reads the progress, and checks whether it is the one to replicate.
	statusInterval = CutInterval / 2
)

// Node is the standby's node that runs a [Replicator].
type Node interface {
	// Map returns the cluster map, or nil while the node waits for a cluster.
	Map() *placement.Map
	// LeadsMeta reports whether the node leads the meta shard. That node replicates.
	LeadsMeta() bool
	// Ask executes operations and returns their replies. Reads are strong.
	Ask(ctx context.Context, operations []command.Operation) []command.Reply
	// CurrentMap returns the cluster map with all committed changes.
	CurrentMap(ctx context.Context) (*placement.Map, error)
	// Commit makes the change that plan returns for the current map, without the checks that apply to operators.
	Commit(ctx context.Context, plan func(*placement.Map) (placement.Change, error)) (katakv.Epoch, error)
	// AwaitEpoch waits until every reachable node enforces the map of an epoch.
	AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error
	// Administer changes the cluster map as an operator does, and waits for the change's effect.
	Administer(ctx context.Context, c placement.Change) error
	// Source returns the cluster as a primary.
	Source(ctx context.Context) standby.Source
}

// Config configures a [Replicator].
type Config struct {
	Node   Node
	Access Access
	Logger *slog.Logger
}

// Replicator replicates the cluster's primary whenever its node is the one to do so.
type Replicator struct {
	config Config
	status atomic.Pointer[Status] // as it was read last
}

// New returns a replicator that does nothing until it runs.
func New(config Config) *Replicator { return &Replicator{config: config} }

// Cluster returns the node's cluster, for calls that end with a context.
func (r *Replicator) Cluster(ctx context.Context) standby.Cluster { return cluster{ctx, r.config.Node} }

type cluster struct {
	ctx  context.Context
	node Node
}

// Ask implements [standby.Cluster]. Once the context has ended, it fails all operations without sending them.
func (c cluster) Ask(operations []command.Operation) []command.Reply {
	if c.ctx.Err() != nil {
		canceled := command.ErrorReply(katakv.Errorf(katakv.CodeTryAgain, "the request was canceled"))
		return slices.Repeat([]command.Reply{canceled}, len(operations))
	}
	return c.node.Ask(c.ctx, operations)
}

// Map implements [standby.Cluster].
func (c cluster) Map() *placement.Map { return c.node.Map() }

// CurrentMap implements [standby.Cluster].
func (c cluster) CurrentMap() (*placement.Map, error) { return c.node.CurrentMap(c.ctx) }

// Change implements [standby.Cluster]. It commits replicated users or settings to the standby's cluster map, unless the
// standby has been promoted. A change of users gets a random token key, which the map adopts only if it has none: the
// standby signs its authentication tokens with its own key, not the primary's.
func (c cluster) Change(change placement.Change) error {
	if change.ChangeUsers != nil {
		change.ChangeUsers.TokenKey = make([]byte, placement.TokenKeyBytes)
		_, _ = rand.Read(change.ChangeUsers.TokenKey) // it never fails
	}
	_, err := c.node.Commit(c.ctx, func(m *placement.Map) (placement.Change, error) {
		if m.Settings.Follow == "" {
			return change, standby.ErrPromoted
		}
		change.Epoch = m.Epoch // so that it cannot take effect after a promotion
		return change, nil
	})
	return err
}

// link returns the cluster's link, or the zero value if it is no standby.
func (r *Replicator) link() standby.Link {
	if m := r.config.Node.Map(); m != nil && m.Settings.Follow != "" {
		return standby.LinkOf(m)
	}
	return standby.Link{}
}

// linkToReplicate returns the link over which this node is to replicate, or the zero value.
func (r *Replicator) linkToReplicate() standby.Link {
	if !r.config.Node.LeadsMeta() {
		return standby.Link{}
	}
	return r.link()
}

// Run is the background loop of every node, until the context ends. While the cluster is a standby, it polls the
// replication status. On the leader of the meta shard it also runs the replication, which it stops or restarts whenever
// the leadership or the replication settings change.
func (r *Replicator) Run(ctx context.Context, gate *doze.Gate) {
	ticks := gate.NewTicker(statusInterval)
	defer ticks.Stop()
	for ctx.Err() == nil {
		replicating, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		duty := r.linkToReplicate()
		if duty.Follow != "" {
			running.Go(func() { r.replicate(replicating, duty) })
		}
		for r.linkToReplicate() == duty && ctx.Err() == nil {
			r.refreshStatus(ctx)
			select {
			case <-ctx.Done():
			case <-ticks.Next():
			}
		}
		cancel()
		running.Wait()
	}
}

// replicate applies the primary's changes to this standby, about once per CutInterval. It returns when the context
// ends, the standby is promoted, or the primary's identity has changed. Other errors are retried.
func (r *Replicator) replicate(ctx context.Context, link standby.Link) {
	followed, err := placement.ParseFollowed(link.Follow)
	if err != nil {
		return // unreachable: the URL was validated when it was set
	}
	p := newPrimary(ctx, followed, r.config.Access)
	defer p.http.CloseIdleConnections()
	origin, ready := r.awaitOrigin(ctx, link)
	if !ready {
		return
	}
	applier := standby.NewApplier(r.Cluster(ctx), link, origin)
	var nodes nodeLearner
	for last := (progress{}); ctx.Err() == nil; {
		began := clock.Monotonic()
		more, err := applier.Step(p, clock.Wall())
		if errors.Is(err, standby.ErrPromoted) || ctx.Err() != nil {
			return
		}
		state := applier.State()
		last = last.log(r.config.Logger, &state, err)
		nodes.update(p, applier, err == nil)
		switch {
		case errors.Is(err, standby.ErrStopped) && state.Stopped != "":
			return // Run starts again once the operator's decision has changed the link
		case more: // a base copy is incomplete, or the request must be repeated: continue without a pause
		case err != nil:
			clock.SleepUnless(ctx.Done(), retryPause)
		default:
			clock.SleepUnless(ctx.Done(), began+CutInterval+cutSkew-clock.Monotonic())
		}
	}
}

// awaitOrigin returns what the standby already has of its primary, and retries until it can read that. ready is false
// if the context has ended, or if a stored key copy has stopped for a change of the primary's identity: a base copy
// would replace the data before an operator has decided.
func (r *Replicator) awaitOrigin(ctx context.Context, link standby.Link) (origin standby.Origin, ready bool) {
	for first := true; first || clock.SleepUnless(ctx.Done(), retryPause); first = false {
		state, err := standby.ReadState(r.Cluster(ctx))
		if err != nil {
			continue
		}
		if state.Continues(link) {
			return origin, true
		}
		copied, err := r.readKeyCopy(ctx, link)
		if err != nil {
			continue
		}
		if reason := copied.Import.Stopped; reason != "" {
			r.config.Logger.Error("replication from the primary cluster has stopped. "+stoppedAdvice, "error", reason)
			return origin, false
		}
		return copied.origin(r.config.Node.Map()), true
	}
	return origin, false
}

// progress is the state of replication that was last logged.
type progress struct {
	failing, consistent bool
	leftOut             string
}

// log compares the result of a replication step with the previous one, p, logs the transitions, and returns the new
// state. Steps run every second, so logging each result would flood the log during an outage.
func (p progress) log(log *slog.Logger, s *standby.State, err error) progress {
	now := progress{failing: err != nil, consistent: !s.Instant.IsZero(), leftOut: s.LeftOut}
	switch {
	case errors.Is(err, standby.ErrStopped):
		log.Error("replication from the primary cluster has stopped. "+stoppedAdvice, "error", err)
	case now.failing && !p.failing:
		log.Warn("replication from the primary cluster is interrupted, and will be retried", "error", err)
	case !now.failing && now.consistent && (p.failing || !p.consistent):
		log.Info("the standby has a consistent copy of the primary cluster", "instant", s.Instant)
	}
	if now.leftOut != p.leftOut && now.leftOut != "" {
		log.Warn("not everything is replicated from the primary cluster", "missing", now.leftOut)
	}
	return now
}
