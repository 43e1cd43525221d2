package sharedsync

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
)

// After another client has waited for a sync, sharing pauses for pauseFactor times as long. A reader waits twice before
// a pause takes effect, so pipelines can block it for about a fifth of the time.
const pauseFactor = 8

var errNotSynced = katakv.Errorf(katakv.CodeUnknown,
	"the disk has not synced the latest writes, which may or may not last: see the node's log")

// Log is the node's Raft log.
type Log interface {
	// MayDefer reports whether the node is one that may apply writes before they are synced.
	MayDefer() bool
	// Synced reports whether all applied writes are durable.
	Synced() bool
	// Sync returns when the writes that were applied before the call are durable, or ctx ends.
	Sync(ctx context.Context) error
}

// Gate holds back the output to clients while writes are unsynced. A nil Gate is always open, and never available.
type Gate struct {
	log Log
	now func() time.Duration
	// pipelines counts those between Begin and End.
	pipelines   atomic.Int32
	pausedUntil atomic.Int64
}

// New returns the gate of a log. now reads a monotonic clock.
func New(log Log, now func() time.Duration) *Gate { return &Gate{log: log, now: now} }

// Available reports whether pipelines can share syncs on this node.
func (g *Gate) Available() bool { return g != nil && g.log.MayDefer() }

// Begin lets the log omit syncs until End. The gate must have been available.
func (g *Gate) Begin() { g.pipelines.Add(1) }

// End replaces Await for a caller of Begin.
func (g *Gate) End(ctx context.Context) *katakv.Error {
	g.pipelines.Add(-1)
	return g.sync(ctx)
}

// Defers reports whether the log should omit the sync of its next write.
func (g *Gate) Defers() bool {
	return g.pipelines.Load() > 0 && int64(g.now()) >= g.pausedUntil.Load()
}

// Open reports whether Await would return at once.
func (g *Gate) Open() bool { return g == nil || g.log.Synced() }

// Await returns when all writes that the caller can have seen are durable. It starts a sync if necessary, and never
// waits for a pipeline to end. After an error, the caller must not send its data.
func (g *Gate) Await(ctx context.Context) *katakv.Error {
	if g.Open() {
		return nil
	}
	began := g.now()
	err := g.sync(ctx)
	ended := g.now()
	for until := int64(ended + pauseFactor*(ended-began)); ; {
		if was := g.pausedUntil.Load(); was >= until || g.pausedUntil.CompareAndSwap(was, until) {
			return err
		}
	}
}

// sync has no timeout: the writes are applied, so a dropped reply could lose a job that a worker has popped.
func (g *Gate) sync(ctx context.Context) *katakv.Error {
	if g.log.Sync(ctx) != nil {
		return errNotSynced
	}
	return nil
}
