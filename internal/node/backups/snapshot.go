package backups

import (
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/cuts"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// pinLife is how long a node keeps a snapshot that nobody reads. Its reader needs two round trips.
	pinLife = 30 * time.Second
	// maxUnreadSnapshots bounds the snapshots that wait for their readers: several times as many as can be read.
	maxUnreadSnapshots = 4 * maxBackups
	// minAttemptPause is the shortest pause between two attempts at a snapshot. Rejected transactions retry meanwhile.
	minAttemptPause = 100 * time.Millisecond
)

// TakeSnapshot makes the leaders of all shards pin one consistent snapshot, which has every write that was acknowledged
// before the call. Read it from their nodes with [Service.SendSnapshot]. The error is a *katakv.Error.
func (s *Service) TakeSnapshot(ctx context.Context) (internode.SnapshotID, []cuts.Pinned, error) {
	return s.takeCut(ctx, cuts.SnapshotAttempts, cuts.TakeSnapshot)
}

// takeCut repeats an attempt at a cut without open transactions until it succeeds.
func (s *Service) takeCut(
	ctx context.Context, attempts int,
	try func(internode.SnapshotID, int, *placement.Map, cuts.Ask) ([]cuts.Pinned, error),
) (internode.SnapshotID, []cuts.Pinned, error) {
	m := s.cfg.Host.Topology().Map
	if m == nil {
		return 0, nil, router.ErrNoCluster
	}
	if m.FeatureLevel < feature.ConsistentSnapshots {
		return 0, nil, command.FeatureLevelError("a consistent snapshot", feature.ConsistentSnapshots, m.FeatureLevel)
	}
	random := rand.New(rand.NewPCG(uint64(clock.Wall().UnixNano()), uint64(s.cfg.Host.Topology().Self)))
	id := internode.SnapshotID(1 + random.Int64N(math.MaxInt64))
	for attempt := 0; ; attempt++ {
		fence, refusal := standby.AwaitFence(s.cfg.Fence(ctx))
		if refusal != nil {
			return 0, nil, refusal
		}
		began := clock.Monotonic()
		shards, err := try(id, attempt, s.cfg.Host.Topology().Map, s.askLeaders)
		if after, refusal := s.cfg.Fence(ctx).Fence(); err == nil && (refusal != nil || after != fence) {
			err = &cuts.MissedError{Shard: shards[0].Shard, Reason: "has applied changes of the primary meanwhile"}
		}
		if err == nil {
			return id, shards, nil
		}
		if _, missed := errors.AsType[*cuts.MissedError](err); !missed || attempt == attempts-1 {
			return 0, nil, katakv.Errorf(katakv.CodeTryAgain, "no consistent snapshot could be taken: %v", err)
		}
		// Leaders accept no freeze for as long as the last one lasted. The jitter separates concurrent backups.
		pause := max(min(clock.Monotonic()-began, cuts.Freeze(attempt)), minAttemptPause)
		select {
		case <-clock.After(pause + time.Duration(random.Int64N(int64(pause/2)))):
		case <-ctx.Done():
			return 0, nil, katakv.Errorf(katakv.CodeTryAgain, "the request was canceled")
		case <-s.ctx.Done():
			return 0, nil, errNodeStops
		}
	}
}

// askLeaders implements [cuts.Ask]. A canceled request does not end it, because the last round must reach the leaders.
func (s *Service) askLeaders(ops []command.Operation) []cuts.Answer {
	calls := s.cfg.Host.Ask(s.ctx, ops...)
	answers := make([]cuts.Answer, len(calls))
	for i := range calls {
		answers[i] = cuts.Answer{Index: calls[i].Served.Index, Node: calls[i].Served.Node, Reply: calls[i].Reply}
	}
	return answers
}

// SendSnapshot writes shards that this node has pinned to w, in the format of [backup.SendSnapshot], and releases the
// snapshot. Otherwise it is like [Service.Backup].
func (s *Service) SendSnapshot(ctx context.Context, request backup.SnapshotRequest, w io.Writer) error {
	return s.stream(ctx, request.BytesPerSecond, w, func(_ context.Context, emit func([]byte) error) error {
		pinned := s.pins.take(request.ID)
		defer pinned.close()
		views := make([]backup.ShardView, len(request.Shards))
		for i, shard := range request.Shards {
			if pinned[shard] == nil {
				return katakv.Errorf(katakv.CodeTryAgain, "this node does not have %v of snapshot %d, which is kept "+
					"for %v and can be read once: take another snapshot", shard, request.ID, pinLife)
			}
			views[i] = backup.ShardView{Shard: shard, View: pinned[shard]}
		}
		return backup.SendSnapshot(views, clock.Wall().UTC(), request.WithoutFunctions, emit)
	})
}

// pins has the engine snapshots that this node's leaders have pinned, until they are read or expire.
type pins struct {
	mu        sync.Mutex
	snapshots map[internode.SnapshotID]*pinnedSnapshot
}

type pinnedSnapshot struct {
	views   pinnedViews
	expires time.Duration
	taken   chan struct{} // closed when the snapshot leaves pins
}

type pinnedViews map[katakv.ShardID]engine.Snapshot

func (v pinnedViews) close() {
	for _, view := range v {
		_ = view.Close() // it was only read
	}
}

// KeepPins stores what a pass has pinned. It runs before the pass's replies are sent.
func (s *Service) KeepPins(all []replica.Pin) {
	for _, pin := range all {
		unused, added := s.pins.add(pin)
		if unused != nil {
			_ = unused.Close() // it was never read
		}
		if added != nil && !s.cfg.Group.Start(func() { s.expirePins(pin.ID, added.taken) }) {
			s.pins.take(pin.ID).close()
		}
	}
}

// expirePins releases a snapshot that is not read in time, or before the node stops.
func (s *Service) expirePins(id internode.SnapshotID, taken <-chan struct{}) {
	for left := pinLife; left > 0; left = s.pins.timeLeft(id) {
		select {
		case <-clock.After(left):
		case <-taken:
			return
		case <-s.cfg.Group.Stopped():
			s.pins.take(id).close()
			return
		}
	}
	s.pins.take(id).close()
}

// add stores a pin. unused is a view for the caller to close: that of an earlier attempt, or the pin's own if
// maxUnreadSnapshots are stored already. added is set for the first pin of a snapshot.
func (p *pins) add(pin replica.Pin) (unused engine.Snapshot, added *pinnedSnapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.snapshots[pin.ID]
	if s == nil {
		if len(p.snapshots) == maxUnreadSnapshots {
			return pin.View, nil
		}
		if p.snapshots == nil {
			p.snapshots = make(map[internode.SnapshotID]*pinnedSnapshot)
		}
		s = &pinnedSnapshot{views: make(pinnedViews), taken: make(chan struct{})}
		p.snapshots[pin.ID], added = s, s
	}
	unused, s.views[pin.Shard] = s.views[pin.Shard], pin.View
	s.expires = clock.Monotonic() + pinLife
	return unused, added
}

// take removes a snapshot and returns its views, which the caller must close. There are none if it is unknown.
func (p *pins) take(id internode.SnapshotID) pinnedViews {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.snapshots[id]
	if s == nil {
		return nil
	}
	delete(p.snapshots, id)
	close(s.taken)
	return s.views
}

func (p *pins) timeLeft(id internode.SnapshotID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.snapshots[id]; s != nil {
		return s.expires - clock.Monotonic()
	}
	return 0
}
