package backupsource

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
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// pinLife is how long a node keeps an unread snapshot. Its reader needs two round trips.
	pinLife = 30 * time.Second
	// maxUnreadSnapshots bounds the snapshots that wait for their readers: several times as many as can be read.
	maxUnreadSnapshots = 4 * maxBackups
	// minAttemptPause is the shortest pause between two attempts at a snapshot. Rejected transactions retry meanwhile.
	minAttemptPause = 100 * time.Millisecond
)

// TakeSnapshot makes the leaders of all shards pin one consistent snapshot, which has every write that was acknowledged
// before the call. Read it from their nodes with [Service.SendSnapshot]. The error is a *katakv.Error.
func (s *Service) TakeSnapshot(ctx context.Context) (internode.SnapshotID, []consistentcut.Pinned, error) {
	return s.takeCut(ctx, consistentcut.SnapshotAttempts, consistentcut.TakeSnapshot)
}

// takeCut obtains a consistent cut of all shards, at which no cross-shard transaction is open. try makes one attempt.
// If that misses the cut, takeCut retries after a pause, up to attempts times in all. It returns the random id of the
// snapshot and each shard's position.
func (s *Service) takeCut(
	ctx context.Context, attempts int,
	try func(internode.SnapshotID, int, *placement.Map, consistentcut.Ask) ([]consistentcut.Pinned, error),
) (internode.SnapshotID, []consistentcut.Pinned, error) {
	m := s.cfg.Host.Topology().Map
	if m == nil {
		return 0, nil, router.ErrNoCluster
	}
	random := rand.New(rand.NewPCG(uint64(clock.Wall().UnixNano()), uint64(s.cfg.Host.Topology().Self)))
	id := internode.SnapshotID(1 + random.Int64N(math.MaxInt64))
	for attempt := 0; ; attempt++ {
		// On a standby, the shards are inconsistent while a batch of the primary's changes is partly applied. The read
		// fence is a sequence lock: the attempt counts only if the fence was open before, and is unchanged afterwards.
		fence, refusal := standby.AwaitFence(s.cfg.Fence(ctx))
		if refusal != nil {
			return 0, nil, refusal
		}
		began := clock.Monotonic()
		shards, err := try(id, attempt, s.cfg.Host.Topology().Map, s.askLeaders)
		if after, refusal := s.cfg.Fence(ctx).Fence(); err == nil && (refusal != nil || after != fence) {
			err = &consistentcut.MissedError{
				Shard: shards[0].Shard, Reason: "has applied changes of the primary meanwhile",
			}
		}
		if err == nil {
			if s.cfg.Host.Sync() != nil {
				return 0, nil, errNodeStops
			}
			return id, shards, nil
		}
		if _, missed := errors.AsType[*consistentcut.MissedError](err); !missed || attempt == attempts-1 {
			return 0, nil, katakv.Errorf(katakv.CodeTryAgain, "no consistent snapshot could be taken: %v", err)
		}
		// After a freeze of writes, leaders refuse the next one for as long as it lasted. The jitter separates
		// concurrent backups.
		pause := max(min(clock.Monotonic()-began, consistentcut.Freeze(attempt)), minAttemptPause)
		select {
		case <-clock.After(pause + time.Duration(random.Int64N(int64(pause/2)))):
		case <-ctx.Done():
			return 0, nil, katakv.Errorf(katakv.CodeTryAgain, "the request was canceled")
		case <-s.ctx.Done():
			return 0, nil, errNodeStops
		}
	}
}

// askLeaders implements [consistentcut.Ask]: it sends one round of the snapshot protocol to the shards' leaders and
// returns their answers. It uses the node's context instead of the request's, because the last round must reach the
// leaders even if the client has cancelled.
func (s *Service) askLeaders(ops []command.Operation) []consistentcut.Answer {
	calls := s.cfg.Host.Ask(s.ctx, ops...)
	answers := make([]consistentcut.Answer, len(calls))
	for i := range calls {
		served := &calls[i].Served
		answers[i] = consistentcut.Answer{Index: served.Index, Node: served.Node, Reply: calls[i].Reply}
	}
	return answers
}

// SendSnapshot streams the shards that this node has pinned for [Service.TakeSnapshot] to w, in the format of
// [backup.SendSnapshot]. It releases the snapshot, which can therefore be read only once. Rate limits and errors are as
// for [Service.Backup].
func (s *Service) SendSnapshot(ctx context.Context, request backup.SnapshotRequest, w io.Writer) error {
	if request.Node != 0 && request.Node != s.cfg.Host.Topology().Self {
		return s.sendRelayed(ctx, request, w)
	}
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

// KeepPins takes ownership of the engine snapshots that leaders have pinned for a backup in a core's pass, and keeps
// them until they are read or expire. It runs before the pass's replies are sent, so the backup's reader finds them. If
// the node is stopping, no goroutine can expire them, and they are closed at once.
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

// expirePins closes the engine snapshots of a backup if no reader takes them within pinLife, or if the node stops.
// Otherwise they would keep the engine from deleting old data. It loops because each further pin extends the deadline.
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

// add stores one shard's engine snapshot under the id of its backup, and extends the backup's expiry. unused is an
// engine snapshot for the caller to close: the one that an earlier attempt pinned for the shard, or the new one if
// maxUnreadSnapshots are stored already. added is set for the first pin with this id, whose expiry the caller must
// start.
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

// take removes a pinned backup snapshot, ends its expiry goroutine, and returns its engine snapshots by shard. The
// caller must close them. It returns nil if the id is unknown, has expired or was taken before.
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

// timeLeft returns how much longer the engine snapshots that are pinned for a backup wait for their reader. It returns
// zero if they have been taken.
func (p *pins) timeLeft(id internode.SnapshotID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.snapshots[id]; s != nil {
		return s.expires - clock.Monotonic()
	}
	return 0
}
