package node

import (
	"context"
	"io"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/cuts"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
)

// SendChanges writes to w the messages with a standby's changes up to a new cut. The cluster must have a map.
func (n *Node) SendChanges(ctx context.Context, request *standby.Request, w io.Writer) error {
	return standby.SendChanges(n.standbySource(ctx), request, standby.WriteTo(w))
}

// SendCopy writes to w the messages with a base copy of a shard that has a replica on this node. It counts as a backup,
// and is limited to the same rate. The cluster must have a map.
func (n *Node) SendCopy(ctx context.Context, request *standby.Request, w io.Writer) error {
	return n.stream(ctx, n.cfg.SnapshotBytesPerSecond, w, func(ctx context.Context, emit func([]byte) error) error {
		open := func() (katakv.ShardID, engine.Snapshot, error) {
			shard, _ := n.Topology().ShardAt(request.Slot)
			view, err := n.viewOf(ctx, []katakv.ShardID{shard.ID})
			return shard.ID, view, err
		}
		return standby.SendCopy(n.standbySource(ctx), request, open, func(m *standby.Message) error {
			data, err := m.Encode()
			if err != nil {
				return err
			}
			return emit(data)
		})
	})
}

// standbySource returns the cluster as the primary of a standby.
func (n *Node) standbySource(ctx context.Context) standby.Source { return standbySource{n, ctx} }

type standbySource struct {
	node *Node
	ctx  context.Context
}

// Map implements [standby.Source].
func (s standbySource) Map() *placement.Map { return s.node.Topology().Map }

// Ask implements [standby.Source].
func (s standbySource) Ask(operations []command.Operation) []cuts.Answer {
	return s.node.askLeaders(operations)
}

// Cut implements [standby.Source].
func (s standbySource) Cut() (cuts.Cut, error) { return s.node.DrainedCut(s.ctx) }

// DrainedCut returns a cut with all acknowledged writes and no open transaction. The error is a *katakv.Error.
func (n *Node) DrainedCut(ctx context.Context) (cut cuts.Cut, err error) {
	_, shards, err := n.takeCut(ctx, cuts.DrainedCutAttempts,
		func(id internode.SnapshotID, attempt int, m *placement.Map, ask cuts.Ask) ([]cuts.Pinned, error) {
			return cuts.TakeDrainedCut(id, attempt, m, func(round []command.Operation) []cuts.Answer {
				cut.Time = clock.Wall() // the cut is the state at the start of the last round
				return ask(round)
			})
		})
	for _, shard := range shards {
		cut.Shards = append(cut.Shards, shard.Position)
	}
	return cut, err
}
