package archiving

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archiver"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// archiveInterval is how often a node checks whether the archive's URL has changed.
	archiveInterval = time.Second
	// verifiedInterval is how often a node checks when the archive was last verified.
	verifiedInterval = time.Minute
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Ask(ctx context.Context, ops ...command.Operation) []router.Call
	Engine() engine.Engine
	LeadsMeta() bool
	// HistoryRead lets a shard trim its change history before an index.
	HistoryRead(shard katakv.ShardID, next katakv.Index)
}

// Config configures a [Service].
type Config struct {
	Host           Host
	Logger         *slog.Logger
	Keys           *archive.Keys // nil: nothing is encrypted
	BytesPerSecond int           // limits base copies
	Memory         *account.Budget
	// Consistent reports whether a restore point may be stored. On a standby, not all may.
	Consistent func(context.Context, consistentcut.Cut) bool
	// LagChanged is called when [Service.Gossip] has changed.
	LagChanged func()
}

// Service writes a node's share of the archive.
type Service struct {
	cfg Config

	// cuts passes on the restore points that this node finds while it leads the meta shard.
	cuts chan consistentcut.Cut
	// writer writes the archive; nil: none does.
	writer atomic.Pointer[archiver.Archiver]
	// points tracks the restore points that this node has stored.
	points storedPoints
	// lag is the last computed archive lag of the shards that this node leads; nil: there is no archive.
	lag atomic.Pointer[archiveLag]
	// verified is how the archive was last verified; nil: it was not, or this is not known.
	verified atomic.Pointer[archive.Verified]
	// unsorted is set if the store's listings have turned out to be unsorted.
	unsorted atomic.Bool
}

// New returns a service that has started nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, cuts: make(chan consistentcut.Cut)}
}

// WantsCuts reports whether the cluster needs restore points, which it does while it has an archive.
func WantsCuts(m *placement.Map) bool { return m.Settings.Archive != "" && m.KeptHistoryBytes() > 0 }

// FoundCut hands a restore point over for storing. It does not block: the point is dropped if the previous one is still
// being stored.
func (s *Service) FoundCut(cut consistentcut.Cut) {
	select {
	case s.cuts <- cut:
	default:
	}
}

// Run writes to the cluster's archive whenever one is configured, until ctx ends. It polls the setting, and updates the
// archive lag at each poll. When the URL changes, it stops the old writer and waits for it before it starts the next.
func (s *Service) Run(ctx context.Context, gate *doze.Gate) {
	for url := ""; ctx.Err() == nil; url = s.url() {
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		if url != "" {
			running.Go(func() { s.writeTo(ctx, url) })
		}
		for now, began := url, clock.Wall(); now == url && ctx.Err() == nil; now = s.url() {
			s.updateLag(url, began)
			gate.Sleep(ctx.Done(), archiveInterval)
		}
		cancel()
		running.Wait()
	}
}

// url returns where the cluster's archive is, or "" if it has none.
func (s *Service) url() string {
	if t := s.cfg.Host.Topology(); t.Map != nil && t.Map.KeptHistoryBytes() > 0 {
		return t.Map.Settings.Archive
	}
	return ""
}

// writeTo runs this node's work for one archive until ctx ends: it archives the shards that the node leads, stores
// restore points, and polls the verification status. If the store cannot be opened, it logs the error and returns.
func (s *Service) writeTo(ctx context.Context, url string) {
	location, err := archive.ParseLocation(url)
	var store archive.Store
	if err == nil {
		store, err = location.Open()
	}
	if err != nil {
		s.cfg.Logger.Error("this node cannot write the archive: check its URL and credentials", "error", err)
		return
	}
	a := archive.New(store, s.cfg.Host.Topology().Map.Cluster, s.cfg.Keys)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.watchVerified(ctx, a) })
	running.Go(func() { s.watchOrder(ctx, a) })
	w := archiver.New(archiver.Config{
		Archive: a, Source: source{s.cfg.Host}, Every: location.Every, Keep: s.retention,
		BytesPerSecond: s.cfg.BytesPerSecond, Memory: s.cfg.Memory, Logger: s.cfg.Logger,
	})
	storer := &cutStorer{service: s, archive: a, archiver: w, writer: archive.NewCutWriter(a), every: location.Every}
	running.Go(func() { storer.run(ctx) })
	s.writer.Store(w)
	defer s.writer.Store(nil)
	w.Run(ctx)
}

// retention returns how far back point-in-time recovery must reach; zero: forever.
func (s *Service) retention() time.Duration { return s.cfg.Host.Topology().Map.Settings.ArchiveKeep }

// source is the node as the archiver sees it.
type source struct{ Host }

// Led implements [archiver.Source]. It returns the data shards that this node leads, and therefore archives, each with
// the applied index of the local replica.
func (h source) Led() []archiver.Shard {
	t, e := h.Topology(), h.Engine()
	var led []archiver.Shard
	for i := range t.Map.Shards {
		s := &t.Map.Shards[i]
		if s.Slots == nil || t.Leaders[i] != t.Self {
			continue
		}
		if meta, err := layout.ReadMeta(e, s.ID); err == nil { // else the replica is not here yet, or not any more
			led = append(led, archiver.Shard{ID: s.ID, Applied: meta.Applied})
		}
	}
	return led
}

// View implements [archiver.Source]. The engine stays open until the node's goroutines have ended.
func (h source) View() engine.Snapshot { return h.Engine().NewSnapshot() }

// Reader implements [archiver.Source].
func (h source) Reader() engine.Reader { return h.Engine() }

// Stored implements [archiver.Source]. It lets a shard trim the part of its change log that is archived now. With CDC
// enabled nothing is trimmed here, because the positions of CDC readers are unknown.
func (h source) Stored(shard katakv.ShardID, next katakv.Index) {
	if !h.Topology().Map.Settings.HasFeeds() {
		h.HistoryRead(shard, next)
	}
}
