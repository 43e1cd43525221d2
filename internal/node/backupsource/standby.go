package backupsource

import (
	"context"
	"io"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
)

// SendChanges writes to w the messages with a standby's changes up to a new cut. The cluster must have a map.
func (s *Service) SendChanges(ctx context.Context, request *standby.Request, w io.Writer) error {
	return standby.SendChanges(s.Source(ctx), request, standby.WriteTo(w))
}

// SendCopy streams a base copy of the shard that owns request.Slot to w, for a standby cluster. The shard must have a
// replica on this node. The copy counts toward maxBackups, and has the rate limit of a backup. The cluster must have a
// map.
func (s *Service) SendCopy(ctx context.Context, request *standby.Request, w io.Writer) error {
	return s.stream(ctx, s.cfg.BytesPerSecond, w, func(ctx context.Context, emit func([]byte) error) error {
		open := func() (katakv.ShardID, engine.Snapshot, error) {
			shard, _ := s.cfg.Host.Topology().ShardAt(request.Slot)
			view, err := s.viewOf(ctx, []katakv.ShardID{shard.ID})
			return shard.ID, view, err
		}
		return standby.SendCopy(s.Source(ctx), request, open, func(m *standby.Message) error {
			data, err := m.Encode()
			if err != nil {
				return err
			}
			return emit(data)
		})
	})
}

// Source returns the cluster as the primary of a standby.
func (s *Service) Source(ctx context.Context) standby.Source { return source{s, ctx} }

type source struct {
	service *Service
	ctx     context.Context
}

// Map implements [standby.Source].
func (s source) Map() *placement.Map { return s.service.cfg.Host.Topology().Map }

// Ask implements [standby.Source].
func (s source) Ask(operations []command.Operation) []consistentcut.Answer {
	return s.service.askLeaders(operations)
}

// Cut implements [standby.Source].
func (s source) Cut() (consistentcut.Cut, error) { return s.service.DrainedCut(s.ctx) }

// DrainedCut returns a log position of each shard such that all acknowledged writes are included and no cross-shard
// transaction is open. A standby replicates up to such cuts. Unlike [Service.TakeSnapshot], it pins no engine snapshot.
// The error is a *katakv.Error.
func (s *Service) DrainedCut(ctx context.Context) (cut consistentcut.Cut, err error) {
	_, shards, err := s.takeCut(ctx, consistentcut.DrainedCutAttempts,
		func(
			id internode.SnapshotID, attempt int, m *placement.Map, ask consistentcut.Ask,
		) ([]consistentcut.Pinned, error) {
			return consistentcut.TakeDrainedCut(id, attempt, m, func(round []command.Operation) []consistentcut.Answer {
				cut.Time = clock.Wall() // the cut is the state at the start of the last round
				return ask(round)
			})
		})
	for _, shard := range shards {
		cut.Shards = append(cut.Shards, shard.Position)
	}
	return cut, err
}
