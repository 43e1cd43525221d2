package backupsource

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/ratelimit"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// maxBackups limits the backups and RDB exports that are read at a time. Each prevents the engine from deleting
	// old data, and may use the whole rate.
	maxBackups = 4
	// viewTimeout is how long a backup waits until this node has applied what the leaders of its shards have;
	// viewInterval is how often it checks.
	viewTimeout  = 5 * time.Second
	viewInterval = 5 * time.Millisecond
	// unlimited is the rate of a stream that stays in this process, and so is exempt from the node's limit.
	unlimited = -1
)

var (
	errBackups = katakv.Exhaustedf(
		"this node is sending %d backups or exports already: try again when one is done", maxBackups)
	errNodeStops = katakv.Errorf(katakv.CodeNotLeader, "this node is stopping: retry on another node")
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Ask(ctx context.Context, ops ...command.Operation) []router.Call
	Engine() engine.Engine
	// Sync makes all applied writes durable, so that no copy has a write that the node can lose. An error is fatal.
	Sync() error
}

// Config configures a [Service].
type Config struct {
	Host           Host
	Group          *group.Group
	BytesPerSecond int // limits each stream
	// Fence lets a standby take its snapshots between two cuts of its primary.
	Fence func(context.Context) standby.FenceReader
	// Peers carries the snapshots of other nodes to this one.
	Peers *activity.Hub
}

// Service sends a node's data.
type Service struct {
	ctx context.Context // ends when the node begins to stop
	cfg Config

	streams chan struct{} // has a token for each backup that is being sent
	pins    pins
	relays  relays
	phase   atomic.Uint32 // see StopTogether
}

// New returns a service that has started nothing.
func New(ctx context.Context, cfg Config) *Service {
	s := &Service{ctx: ctx, cfg: cfg, streams: make(chan struct{}, maxBackups)}
	activity.Handle(cfg.Peers, activity.QuerySnapshot, s.relay)
	activity.Handle(cfg.Peers, activity.QueryStopPhase, s.tellPhase)
	return s
}

// Backup writes shards of which this node has replicas to w, in the format of backup.Send. All come from one engine
// snapshot, which has every write that was acknowledged before the call. It sends at most bytesPerSecond, and no faster
// than the limit for copies of replicas. An error before the first write to w is a *katakv.Error.
func (s *Service) Backup(ctx context.Context, shards []katakv.ShardID, bytesPerSecond int, w io.Writer) error {
	return s.stream(ctx, bytesPerSecond, w, func(ctx context.Context, emit func([]byte) error) error {
		view, err := s.viewOf(ctx, shards)
		if err != nil {
			return err
		}
		defer func() { _ = view.Close() }() // a view of memory: nothing is lost
		return backup.Send(view, shards, clock.Wall().UTC(), emit)
	})
}

// stream runs one backup, export or base copy: it calls send, which may read the engine, and writes the emitted frames
// to w at a limited rate. It fails at once if maxBackups streams are running. send runs in the node's goroutine group,
// and w is written by the caller's goroutine, so a stalled client cannot block the node's shutdown.
func (s *Service) stream(
	ctx context.Context, bytesPerSecond int, w io.Writer, send func(ctx context.Context, emit func([]byte) error) error,
) error {
	select {
	case s.streams <- struct{}{}:
		defer func() { <-s.streams }()
	default:
		return errBackups
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	chunks := make(chan []byte)
	var failure error
	started := s.cfg.Group.Start(func() { // the engine stays open until the whole group has ended
		defer close(chunks)
		failure = send(ctx, s.pacedEmit(ctx, bytesPerSecond, chunks))
	})
	if !started {
		return errNodeStops
	}
	var broken error
	// After a write error the channel is still drained. Its closing shows that send has ended and set failure.
	for chunk := range chunks {
		if broken != nil {
			continue
		}
		if _, broken = w.Write(chunk); broken != nil {
			cancel()
		}
	}
	if broken != nil {
		return fmt.Errorf("send a backup: %w", broken)
	}
	return failure
}

// abandonable calls do, but returns as soon as ctx ends: requests to leaders wait for their own timeouts. After an
// error, do may still be running.
func (s *Service) abandonable(ctx context.Context, do func()) error {
	done := make(chan struct{})
	if !s.cfg.Group.Start(func() { defer close(done); do() }) {
		return errNodeStops
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pacedEmit returns the function with which a backup emits its frames. That function waits for the rate limit, the
// lower of the request's and the node's, and then sends the frame to chunks. Both waits end with an error when the
// request is cancelled or the node stops.
func (s *Service) pacedEmit(ctx context.Context, bytesPerSecond int, chunks chan<- []byte) func([]byte) error {
	limiter := ratelimit.Limiter{BytesPerSecond: min(bytesPerSecond, s.cfg.BytesPerSecond)}
	if bytesPerSecond == unlimited {
		limiter.BytesPerSecond = math.MaxInt32
	}
	return func(frame []byte) error {
		select {
		case <-clock.After(limiter.Delay(clock.Monotonic(), len(frame))):
		case <-ctx.Done():
			return ctx.Err()
		case <-s.cfg.Group.Stopped():
			return group.ErrStopping
		}
		select {
		case chunks <- frame:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-s.cfg.Group.Stopped():
			return group.ErrStopping
		}
	}
}

// viewOf returns a snapshot of the local engine that has all writes to the shards that were acknowledged before the
// call. The local replicas may be followers, so it gets each leader's index by a strong read, and polls for up to
// viewTimeout until they have applied it. The caller must close the snapshot.
func (s *Service) viewOf(ctx context.Context, shards []katakv.ShardID) (engine.Snapshot, error) {
	t := s.cfg.Host.Topology()
	if t.Map == nil {
		return nil, router.ErrNoCluster
	}
	usable := func(r placement.Replica) bool { return r.Node == t.Self && !r.Quarantined }
	reads := make([]command.Operation, len(shards))
	for i, id := range shards {
		shard := t.Map.Shard(id)
		if shard == nil || shard.Slots == nil || !slices.ContainsFunc(shard.Replicas, usable) {
			return nil, katakv.Errorf(katakv.CodeTryAgain,
				"this node has no replica of %v, or it is quarantined: retry with the current cluster map", id)
		}
		reads[i] = internode.HoldsKeys(0, shard.Slots.First) // any strong read returns the index of the shard
	}
	calls := s.cfg.Host.Ask(ctx, reads...)
	for i := range calls {
		switch {
		case calls[i].Reply.Err != nil:
			return nil, calls[i].Reply.Err
		case calls[i].Served.Shard != shards[i]:
			return nil, katakv.Errorf(katakv.CodeTryAgain, "%v was split: retry with the current cluster map",
				shards[i])
		}
	}
	for began := clock.Monotonic(); ; {
		view := s.cfg.Host.Engine().NewSnapshot()
		behind, err := lagging(view, shards, calls)
		if err == nil && behind == nil {
			if s.cfg.Host.Sync() != nil {
				_ = view.Close() // it was never read
				return nil, errNodeStops
			}
			return view, nil
		}
		_ = view.Close() // a view of memory: nothing is lost
		if err != nil {
			return nil, katakv.Errorf(katakv.CodeTryAgain, "%v", err)
		}
		if clock.Monotonic()-began > viewTimeout {
			return nil, katakv.Errorf(katakv.CodeTryAgain,
				"this node's replica of %v is lagging: retry on its leader", *behind)
		}
		if clock.Sleep(ctx, viewInterval) != nil {
			return nil, katakv.Errorf(katakv.CodeTryAgain, "the request was canceled")
		}
	}
}

// lagging returns a shard whose replica in view has not applied the index at which its leader served the corresponding
// strong read, or has no slots yet. It returns nil if all have caught up, so that view can be backed up.
func lagging(view engine.Reader, shards []katakv.ShardID, reads []router.Call) (*katakv.ShardID, error) {
	for i := range shards {
		meta, err := layout.ReadMeta(view, shards[i])
		if err != nil {
			return nil, err
		}
		if meta.Applied < reads[i].Served.Index || meta.Slots == nil {
			return &shards[i], nil
		}
	}
	return nil, nil
}
