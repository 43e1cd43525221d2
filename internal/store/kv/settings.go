package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
)

// Host is what a leader's node provides to its evaluator. Each field may be zero.
type Host struct {
	// Awaited are the keys for which clients wait. See [Evaluator.Changed].
	Awaited Awaited
	// Busy is called from time to time while a command works on very many elements.
	Busy func()
	// CachedForSweeps returns a reader that tells whether eviction would wait for the disk, or nil while no reads wait.
	// The caller must then run [Evaluator.WarmUpSweeps] between entries.
	CachedForSweeps func() engine.Reader
	// Scripts lets scripts run long. Without it, they have fixed limits.
	Scripts command.ScriptSupervisor
	// Subkeys is the pool in which the subkeys of collections are cached.
	Subkeys *subkeycache.Pool
	// LoadTime is what [command.Tx.Present] returns while the shard's clock has not started.
	LoadTime int64
}

// Attach connects a new evaluator to its host.
func (e *Evaluator) Attach(h Host) {
	e.host = h
	e.tx.supervisor = h.Scripts
	e.tx.clock.loadTime = h.LoadTime
	e.pending.cache = h.Subkeys.NewCache()
}

// Settings apply to all requests of a shard. Most come from the cluster map.
type Settings struct {
	// MaxValueBytes is the cluster's limit on the size of values.
	MaxValueBytes int
	// Bloom has the parameters of new Bloom filters.
	Bloom placement.BloomDefaults
	// FeatureLevel is that of the cluster. Entries must not need a higher one: they would stop older nodes.
	FeatureLevel katakv.FeatureLevel
	// Events are the classes of key events that clients may have subscribed to.
	Events keyevent.Classes
	// Feeds are the streams that the cluster fills with changes, and that clients only read.
	Feeds []cdc.FeedStream
	// Journals makes entries and patches carry the edits of lists and streams, for the change feed.
	Journals bool
	// SplitAt is the slot at which the shard is about to be split; zero: it is not. No transaction may lock keys from
	// there on.
	SplitAt katakv.Slot
	// Requests bounds the stored request ids.
	Requests RequestBudget
	// Shortage, unless nil, admits only commands that free disk space.
	Shortage *Shortage
}

// DefaultSettings are those of a new evaluator. They allow all that this program can do.
func DefaultSettings() Settings {
	return Settings{MaxValueBytes: katakv.MaxValueBytes, FeatureLevel: katakv.MaxFeatureLevel}
}

// Configure replaces the evaluator's settings. Call it between entries.
func (e *Evaluator) Configure(s Settings) {
	e.settings = s
	e.requests.budget = s.Requests
}

// ofCommands returns the settings that decide what commands read and reply, for a copy of the evaluator whose writes
// are discarded.
func (s *Settings) ofCommands() Settings {
	return Settings{
		MaxValueBytes: s.MaxValueBytes, FeatureLevel: s.FeatureLevel, Events: s.Events, Journals: s.Journals,
		Bloom: s.Bloom,
	}
}
