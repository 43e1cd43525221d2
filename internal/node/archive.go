package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archiver"
	"github.com/katakv/katakv/internal/ops/cuts"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// archiveInterval is how often a node looks whether the cluster has another archive.
	archiveInterval = time.Second
	// verifiedInterval is how often a node looks when the archive was last verified.
	verifiedInterval = time.Minute
)

// archiving is what a node does for the archive of its cluster.
type archiving struct {
	keys *archive.Keys // nil: nothing is encrypted
	// cuts passes on the moments that this node finds while it leads the meta shard.
	cuts chan cuts.Cut
	// writer writes the archive; nil: none does.
	writer atomic.Pointer[archiver.Archiver]
	// moments are those that this node has stored.
	moments storedMoments
	// lag is what the archive lacked a moment ago of the shards that this node leads; nil: there is no archive.
	lag atomic.Pointer[archiveLag]
	// verified is how the archive was last verified; nil: it was not, or this is not known.
	verified atomic.Pointer[archive.Verified]
}

// readArchiveKeys reads the file of keys, if there is one.
func (n *Node) readArchiveKeys() (err error) {
	if n.cfg.ArchiveKeyFile != "" {
		n.archiving.keys, err = archive.ReadKeys(n.cfg.ArchiveKeyFile)
	}
	return err
}

// wantsCuts reports whether moments are needed at which all shards can be restored together.
func wantsCuts(m *placement.Map) bool { return m.Settings.Archive != "" && m.KeptHistoryBytes() > 0 }

// foundCut passes on a moment, unless the one before is still being stored.
func (n *Node) foundCut(cut cuts.Cut) {
	select {
	case n.archiving.cuts <- cut:
	default:
	}
}

// archive writes to the cluster's archive, as long as there is one.
func (n *Node) archive() {
	for url := ""; n.ctx.Err() == nil; url = n.archiveURL() {
		ctx, cancel := context.WithCancel(n.ctx)
		var running sync.WaitGroup
		if url != "" {
			running.Go(func() { n.archiveTo(ctx, url) })
		}
		for now, began := url, clock.Wall(); now == url && n.ctx.Err() == nil; now = n.archiveURL() {
			n.noteArchive(url, began)
			clock.SleepUnless(ctx.Done(), archiveInterval)
		}
		cancel()
		running.Wait()
	}
}

// archiveURL returns where the cluster's archive is, or "" if it has none.
func (n *Node) archiveURL() string {
	if t := n.Topology(); t.Map != nil && t.Map.KeptHistoryBytes() > 0 {
		return t.Map.Settings.Archive
	}
	return ""
}

// archiveTo writes to an archive until the context ends.
func (n *Node) archiveTo(ctx context.Context, url string) {
	location, err := archive.ParseLocation(url)
	var store archive.Store
	if err == nil {
		store, err = location.Open()
	}
	if err != nil {
		n.cfg.Logger.Error("this node cannot write the archive", "error", err)
		return
	}
	a := archive.New(store, n.Topology().Map.Cluster, n.archiving.keys)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.watchVerified(ctx, a) })
	w := archiver.New(archiver.Config{
		Archive: a, Source: archiveSource{n}, Every: location.Every, Keep: n.keepArchive,
		BytesPerSecond: n.cfg.SnapshotBytesPerSecond, Logger: n.cfg.Logger,
	})
	storer := &cutStorer{node: n, archive: a, archiver: w, writer: archive.NewCutWriter(a), every: location.Every}
	running.Go(func() { storer.run(ctx) })
	n.archiving.writer.Store(w)
	defer n.archiving.writer.Store(nil)
	w.Run(ctx)
}

// keepArchive returns for how long any moment must be restorable; zero: for ever.
func (n *Node) keepArchive() time.Duration { return n.Topology().Map.Settings.ArchiveKeep }

// archiveSource is the node as the archiver sees it.
type archiveSource struct{ *Node }

// Led implements [archiver.Source].
func (n archiveSource) Led() []archiver.Shard {
	t, e := n.Topology(), n.backend.Load().engine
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
func (n archiveSource) View() engine.Snapshot { return n.backend.Load().engine.NewSnapshot() }

// Reader implements [archiver.Source].
func (n archiveSource) Reader() engine.Reader { return n.backend.Load().engine }

// Stored implements [archiver.Source]. With a feed, the history is kept for its readers, whose positions nobody knows.
func (n archiveSource) Stored(shard katakv.ShardID, next katakv.Index) {
	if n.Topology().Map.Settings.HasFeeds() {
		return
	}
	loops := n.backend.Load().loops
	loops[machine.CoreOf(shard, len(loops))].Put(machine.Event{Do: func(c *core.Core) error {
		c.HistoryRead(shard, next)
		return nil
	}})
}
