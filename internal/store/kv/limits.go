package kv

import (
	"errors"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/eviction"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// Limits connects a leader's entries to package dbsize, which counts the databases with a size limit, and to package
// eviction, which keeps them within it.
type Limits struct {
	tx  *tx
	all *placement.DatabaseLimits
	// sizes and evictor are nil unless the shard has databases with a limit.
	sizes   *dbsize.Tracker
	evictor *eviction.Evictor
	// evicting counts the keys that the pending entry evicts, and evicted those of the proposed entries. That outlasts
	// the limits, which come and go with a nearly full disk.
	evicting, evicted uint64
}

// Limits returns the evaluator's size limits.
func (e *Evaluator) Limits() *Limits { return &e.limits }

// Evictor returns nil while there are no limits.
func (l *Limits) Evictor() *eviction.Evictor { return l.evictor }

// Set sets the limits of the cluster's databases, of which each shard enforces its share; nil: there are none. If other
// databases have a limit than before, their sizes must be measured anew. A call with the last pointer costs nothing.
func (l *Limits) Set(all *placement.DatabaseLimits) {
	if all == l.all {
		return
	}
	l.all = all
	shard := l.tx.shard
	own := placement.DatabaseLimits{}
	if all != nil && shard.meta.Slots != nil {
		own = all.In(*shard.meta.Slots)
	}
	switch {
	case own == placement.DatabaseLimits{}:
		l.sizes, l.evictor, shard.accessStats = nil, nil, nil
		return
	case l.evictor.Enforces(&own):
		return
	case !l.sizes.Serves(&own):
		last, _ := l.tx.read.view.overlay.last()
		l.sizes = dbsize.NewTracker(countedView{&l.tx.read.view}, *shard.meta.Slots, &own, last.index)
	}
	l.evictor = eviction.New(*shard.meta.Slots, &own, l.sizes, l.evictor)
	if shard.accessStats == nil {
		shard.accessStats = &AccessStats{Table: lrustats.New(0, shard.meta.Time)}
	}
	// Readers on other goroutines share the old value, so it is replaced rather than changed.
	shard.accessStats = &AccessStats{Table: shard.accessStats.Table, of: own}
}

// DatabaseSize is the size of a database with a limit, in one shard.
type DatabaseSize struct {
	Database    uint8
	Bytes, Keys int64
}

// Sizes returns the sizes of the databases with a limit after all proposed entries, as far as they are counted, and how
// many keys this leader has evicted.
func (l *Limits) Sizes() (sizes []DatabaseSize, evicted uint64) {
	if !l.sizes.Known() {
		return nil, l.evicted
	}
	for database := range uint8(layout.Databases) {
		if l.sizes.Counts(database) {
			size := l.sizes.Held(database)
			sizes = append(sizes, DatabaseSize{database, size.Bytes, size.Keys})
		}
	}
	return sizes, l.evicted
}

// BeginMeasure returns the initial count of the sizes if that is due, and else nil. view returns a snapshot of the
// engine, which must hold exactly what is applied.
func (l *Limits) BeginMeasure(view func() engine.Snapshot) *dbsize.Measure {
	return l.sizes.BeginMeasure(l.tx.shard.shard, l.tx.shard.meta.Applied, view)
}

// Measured takes the result of a count.
func (l *Limits) Measured(m *dbsize.Measured) { l.sizes.Measured(m) }

// GrowAccessStats enlarges the table of LRU and LFU statistics to fit the number of keys, once those are counted.
// Afterwards [ShardState.AccessStats] may return another value.
func (l *Limits) GrowAccessStats() {
	if !l.sizes.Known() {
		return
	}
	old := l.tx.shard.accessStats
	table := old.Grown(int(l.sizes.Held(placement.AllDatabases).Keys))
	if table != old.Table {
		l.tx.shard.accessStats = &AccessStats{Table: table, of: old.of}
	}
}

// exist reports whether the shard has any limit. The following methods need one.
func (l *Limits) exist() bool { return l.sizes != nil }

func (l *Limits) begin() {
	l.sizes.Begin()
	l.evicting = 0
}

func (l *Limits) addToEntry() {
	t, d := l.tx, l.tx.read.view.pending
	l.evictor.AddToEntry(evictingTx{t}, eviction.Entry{
		Index: d.index, Time: d.state.Time, Writes: len(d.list), Bytes: d.bytes,
		Uses: t.shard.accessStats.Table, HasReservations: t.eval.HasReservations(),
	})
}

func (l *Limits) proposed() {
	l.sizes.Proposed(l.tx.read.view.pending.index)
	l.evicted += l.evicting
}

// countedView implements [dbsize.Shard].
type countedView struct{ *view }

func (v countedView) Pending() dbsize.Entry {
	d := v.pending
	return dbsize.Entry{
		Index: d.index, Flushed: d.cleared, Ranges: d.ranges, Writes: d.list, DeletedSubkeys: d.deletedSubkeys,
	}
}

func (v countedView) LastWrite(key []byte) int {
	at, _ := v.pending.find(key)
	return at
}

func (v countedView) ReadBefore(key []byte, get func(engine.Reader, []byte) ([]byte, error)) ([]byte, bool) {
	return v.readBeforePending(key, get)
}

func (v countedView) ScanBefore(
	of layout.ValueID, span engine.Span, deleted []engine.Span, visit func(key, value []byte) bool,
) {
	proposed := v.overlay.ordered().NewCursor(span, false)
	err := v.mergeAhead(span, false, of.Creation.Index(), deleted, visit, proposed)
	v.fail(err, "count the subkeys of a collection")
}

// evictingTx implements [eviction.Shard].
type evictingTx struct{ tx *tx }

func (s evictingTx) Scan(span engine.Span, visit func(key, value []byte) bool) {
	err := s.tx.read.view.reader.Scan(span, visit)
	s.tx.fail(err, "look for keys to evict")
}

// Misses asks for the reader each time, because the first wait for the disk may be that of the same batch.
func (s evictingTx) Misses(read func(engine.Reader) error) bool {
	if s.tx.eval.host.CachedForSweeps == nil {
		return false
	}
	cached := s.tx.eval.host.CachedForSweeps()
	return cached != nil && errors.Is(read(cached), engine.ErrNotCached)
}

func (s evictingTx) IsExempt(database uint8, key []byte) bool {
	return cdc.FeedStreamOf(s.tx.eval.settings.Feeds, database, key) != nil || command.IsStaging(key)
}

func (s evictingTx) IsReserved(database uint8, key []byte) bool {
	return s.tx.locks.isReserved(database, key)
}

func (s evictingTx) HasRoom() bool {
	return s.tx.read.view.pending.bytes < maxSweptBytes && s.tx.failure == nil
}

// Evict also deletes a key that has expired already, but neither counts nor reports it as evicted.
func (s evictingTx) Evict(c eviction.Candidate) bool {
	t := s.tx
	t.begin()
	t.database = c.Database
	if t.read.view.pending.hasRecord(c.Database, c.Key) {
		return false
	}
	f := t.read.lookupEvenDamaged(c.Key)
	isGone := !f.stored && f.damage == nil // an entry that is not applied yet deletes it
	if isGone || f.stored && c.IsOutdated(f.record.ExpireAt) {
		return false
	}
	if f.present || f.damage != nil {
		t.write.Event(keyevent.Evicted, "evicted", c.Key)
		t.eval.limits.evicting++
	}
	t.write.Delete(c.Key)
	return true
}
