package standbynode

import (
	"context"
	"log/slog"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Host is the local node.
type Host interface {
	mapchange.Node
	Ask(ctx context.Context, ops ...command.Operation) []router.Call
	LeadsMeta() bool
}

// Config configures a [Standby].
type Config struct {
	Host
	Changes *mapchange.Changer
	Logger  *slog.Logger
	Access  link.Access
	// Source returns this cluster as a primary, for a switchover.
	Source func(context.Context) standby.Source
}

// Standby replicates the primary of its cluster, if there is one.
type Standby struct {
	ctx context.Context // ends when the node begins to stop
	cfg Config

	replicator *link.Replicator
}

// New returns the standby component of a node, with the replicator that copies a primary cluster's changes while this
// cluster is a standby.
func New(ctx context.Context, cfg Config) *Standby {
	s := &Standby{ctx: ctx, cfg: cfg}
	s.replicator = link.New(link.Config{
		Node: linkNode{cfg, cfg.Changes}, Access: cfg.Access, Logger: cfg.Logger,
	})
	return s
}

// Replicator returns what replicates the cluster's primary, and changes the cluster's role.
func (s *Standby) Replicator() *link.Replicator { return s.replicator }

// FollowAge returns the replication lag of this cluster as a standby. follows is false if it is no standby. The age is
// negative during the base copy.
func (s *Standby) FollowAge() (age time.Duration, follows bool) {
	f := s.replicator.Status()
	if f == nil {
		return 0, false
	}
	return Lag(f), true
}

// Lag returns the replication lag. It is negative during the base copy.
func Lag(f *link.Status) time.Duration {
	if f.Until.IsZero() {
		return -1
	}
	return max(clock.Wall().Sub(f.Until), 0)
}

// BetweenCuts reports whether a restore point of this standby is consistent: no cut of the primary cluster was partly
// applied at that point.
func (s *Standby) BetweenCuts(ctx context.Context, at consistentcut.Cut) bool {
	return !hasFence(s.cfg.Host.Topology().Map) ||
		standby.WasOpenAt(at, &s.replicator.Cluster(ctx).Ask([]command.Operation{standby.ReadFenceRecord()})[0])
}

// Promote completes the promotion of this standby cluster: it waits until replication has stopped, and then enables
// client writes. epoch is that of the cluster map that began the promotion. Promote uses the node's context, so it
// continues if the client disconnects.
func (s *Standby) Promote(epoch katakv.Epoch) error {
	// Replication is fenced: standby.Promote stops a node that still replicates, so a short wait is enough.
	s.cfg.Changes.AwaitBriefly(s.ctx, epoch)
	return s.enableWrites()
}

// enableWrites is the last step of a promotion. It clears the cluster's read-only setting, which first applies
// the last replicated cut, and waits until the nodes have the new cluster map. Other nodes that do not confirm the map
// only cause a warning: a faulty node must not fail a disaster recovery, and without the map it merely rejects writes.
func (s *Standby) enableWrites() error {
	opened, err := s.cfg.Changes.Commit(s.ctx, placement.Change{SetReadOnly: &placement.SetReadOnly{}})
	if err != nil {
		return err
	}
	if err := s.cfg.Changes.AwaitEpoch(s.ctx, opened.Epoch); err != nil {
		if s.cfg.Topology().Map.Epoch < opened.Epoch {
			return err
		}
		s.cfg.Logger.Warn("the cluster is promoted, but some nodes still reject writes: repair or stop them",
			"nodes", s.cfg.Changes.NodesBehind(opened.Epoch, s.cfg.Changes.Silent()))
	}
	return nil
}

// linkNode is the node as its replicator sees it.
type linkNode struct {
	Config
	*mapchange.Changer
}

// Map implements [link.Node].
func (n linkNode) Map() *placement.Map { return n.Host.Topology().Map }

// Ask implements [link.Node].
func (n linkNode) Ask(ctx context.Context, operations []command.Operation) []command.Reply {
	replies := make([]command.Reply, len(operations))
	for i, answer := range n.Host.Ask(ctx, operations...) {
		replies[i] = answer.Reply
	}
	return replies
}

// CurrentMap implements [link.Node].
func (n linkNode) CurrentMap(ctx context.Context) (*placement.Map, error) {
	return mapchange.Current(ctx, n.Host)
}

// Commit commits the change of the cluster map that plan computes for the replicator, logs it if it changed anything,
// and returns the resulting epoch.
func (n linkNode) Commit(
	ctx context.Context, plan func(*placement.Map) (placement.Change, error),
) (katakv.Epoch, error) {
	result, err := mapchange.Commit(ctx, n.Host, plan)
	if err == nil && result.Changed() {
		n.Logger.Info("replication has changed the cluster", "change", result.Change.String())
	}
	return result.Epoch, err
}

// Administer implements [link.Node].
func (n linkNode) Administer(ctx context.Context, c placement.Change) error { return n.Change(ctx, c) }

// Source implements [link.Node].
func (n linkNode) Source(ctx context.Context) standby.Source { return n.Config.Source(ctx) }
