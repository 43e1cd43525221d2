package pebble

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/pebble/spancache"
	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
	"github.com/katakv/katakv/internal/store/engine/valuecache"
)

// Engine is an engine.Engine on disk.
type Engine struct {
	db         *pebble.DB
	fs         vfs.FS
	options    *pebble.Options
	memtables  *memtable.Tables // commits that Pebble does not have yet
	writer     *tableWriter
	reads      *tableReads
	values     *valuecache.Cache
	tables     *tablemap.Map
	spans      *spancache.Cache
	swept      atomic.Uint64 // values.Deletions when sweepValues was last called
	staging    string
	lastStaged atomic.Uint64     // numbers the files in staging
	removals   *deferredRemovals // nil, except with ManualCompaction
	counters   counters
}

var _ engine.Engine = (*Engine)(nil)

// Open opens the engine in dir. It creates dir if it is absent and locks it. It removes the files of unfinished
// ingestions.
func Open(dir string, opts Options) (*Engine, error) {
	if opts.FS == nil {
		opts.FS = vfs.Default
	}
	// On a small disk, memtables must be so small that one flush needs no more than StepBytes of free space.
	if opts.StepBytes > 0 {
		opts.MemTableBytes = min(orDefault(opts.MemTableBytes, DefaultMemTableBytes), opts.StepBytes/tablesShare)
	}
	reads := &tableReads{yields: opts.ReadsYield, pageCache: pageCache{machineBytes: opts.MachineBytes}}
	opts.FS = &tableFiles{FS: disk.New(opts.FS), reads: reads, log: opts.logger()}
	longGap := memtable.LongGap
	if opts.ManualCompaction {
		longGap = longGapManual
	}
	e := &Engine{memtables: memtable.New(longGap), writer: newTableWriter(&opts), reads: reads}
	if opts.ManualCompaction {
		e.removals = newDeferredRemovals(opts.FS)
		opts.FS = e.removals
	}
	if spendable := opts.SpendableBytes; spendable != nil {
		// Compactions must leave enough disk space to flush the memtables.
		opts.FS = &spaceGuard{FS: opts.FS, available: func() int64 { return spendable() - e.memtables.Bytes() }}
	}
	e.fs, e.staging = opts.FS, opts.FS.PathJoin(dir, stagingName)
	cache, values := opts.caches()
	defer cache.Unref()
	e.values, e.tables = values, opts.tableMap(values)
	e.spans = spancache.New(int(orDefault(opts.CacheBytes, DefaultCacheBytes) / spansShare))
	e.options = opts.pebbleOptions(&e.counters, e.writer, e.tables)
	e.options.Cache = cache
	db, err := pebble.Open(dir, e.options)
	if err != nil {
		reads.queue.Close()
	}
	if errors.Is(err, pebble.ErrDBDoesNotExist) {
		return nil, fmt.Errorf("the state engine in %s is missing: the data directory is damaged; %s",
			dir, katakv.RejoinAdvice)
	}
	if err != nil {
		return nil, fmt.Errorf("open state engine in %s: %w", dir, err)
	}
	e.db = db
	e.writer.follow(db)
	if !opts.ManualCompaction {
		e.tables.Start(db, dir, e.options)
	}
	if err := errors.Join(e.removeObsolete(), e.clearStaging()); err != nil {
		return nil, errors.Join(fmt.Errorf("open state engine: clear %s: %w", e.staging, err), e.Close())
	}
	return e, nil
}

// Get implements engine.Reader.
func (e *Engine) Get(key []byte) ([]byte, error) { return e.AppendValue([]byte{}, key) }

// AppendValue implements engine.Appender. It reads a key from the memtables or else from Pebble, without the value
// cache. The table map's filters rule out most absent keys first. Reads are counted, because their rate steers the
// throttling of flushes and compactions.
func (e *Engine) AppendValue(dst, key []byte) ([]byte, error) {
	e.writer.throttle.usage.countRead()
	if value, state := e.getInMemory(key); state != memtable.Unknown {
		return result(append(dst, value...), state)
	}
	clone := func(value []byte) []byte { return append(dst, value...) }
	if e.WaitsForDisk() && engine.CollectionOf(key) != nil {
		return e.getFromTables(key, clone)
	}
	usage := &e.writer.throttle.usage
	// A key that may exist is left to Pebble, whose cache of blocks also serves the neighboring elements.
	if e.tables.Lacks(key) {
		usage.mapReads.Add(1)
		return nil, engine.ErrNotFound
	}
	usage.fileReads.Add(1)
	return getCopy(e.db, key, clone)
}

// GetShared implements engine.Reader.
func (e *Engine) GetShared(key []byte) ([]byte, error) {
	value, place := e.getCached(key)
	if value != nil {
		return value, nil
	}
	return e.getUncached(key, place)
}

// getCached is the first step of GetShared. If it returns no value, getUncached is the second one.
func (e *Engine) getCached(key []byte) ([]byte, valuecache.Place) {
	e.writer.throttle.usage.countRead()
	return e.values.Get(key)
}

// getUncached reads a key that missed the value cache, from the memtables or else from disk, and caches the value.
// place comes from the cache miss: with it, the cache rejects the value if a commit has changed the key since.
func (e *Engine) getUncached(key []byte, place valuecache.Place) ([]byte, error) {
	switch value, state := e.getInMemory(key); state {
	case memtable.Present:
		return e.values.Add(place, key, value), nil
	case memtable.Deleted:
		return nil, engine.ErrNotFound
	}
	return e.getFromTables(key, func(value []byte) []byte { return e.values.Add(place, key, value) })
}

// getFromTables reads from disk a key that the memtables lack. add returns the copy of the value for the caller, who
// caches it. So its block need not be cached, and the read first tries the table map: a faster path to Pebble's files
// that bypasses the block cache. If the table map cannot answer, Pebble does.
func (e *Engine) getFromTables(key []byte, add func([]byte) []byte) ([]byte, error) {
	if value, state := e.tables.Get(key, add); state != memtable.Unknown {
		e.writer.throttle.usage.mapReads.Add(1)
		return result(value, state)
	}
	e.writer.throttle.usage.fileReads.Add(1)
	return getCopy(e.db, key, add)
}

// Scan implements engine.Reader.
func (e *Engine) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return e.scan(span, ascending, visit, nil)
}

// ScanSkipping implements engine.Skipper.
func (e *Engine) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	return e.scan(span, ascending, visit, skip)
}

// ScanDown implements engine.Reader.
func (e *Engine) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return e.scan(span, descending, visit, nil)
}

// scan visits the live keys of a span in the given direction. It merges the engine's own memtables, which hold the
// commits that Pebble does not have yet, with an iterator of Pebble.
func (e *Engine) scan(span engine.Span, dir *direction, visit func(key, value []byte) bool, skip engine.Skip) error {
	if string(span.Start) >= string(span.End) {
		return nil
	}
	view, iter, err := e.openScan(span)
	if err != nil {
		return err
	}
	return e.confirm(span, visitMerged(&view, span, iter, dir, visit, skip, &e.writer.throttle.usage))
}

// openScan returns the memtables and an iterator over Pebble's keys in a span. It opens both while commits are blocked,
// so that they show the state between the same commits.
//
// While reads wait for the disk or level 0 is deep, the map of tables scans collections: it reads only the tables that
// have the collection. Otherwise Pebble is faster, which has the blocks in its cache.
func (e *Engine) openScan(span engine.Span) (memtable.View, iterator, error) {
	prefersMap := e.WaitsForDisk() || e.writer.throttle.layers.Load() >= mappedLayers
	if prefersMap && span.Collection() != nil {
		var mapped *tablemap.Iterator
		view := e.memtables.ViewOf(span, func() { mapped = e.tables.NewIterator(span) })
		if mapped != nil && mapped.Open() {
			e.writer.throttle.usage.mapReads.Add(1)
			return view, mapped, nil
		}
		if mapped != nil {
			_ = mapped.Close() // it returns no error
		}
	}
	return e.openInPebble(span)
}

// openInPebble is openScan without the map of tables.
func (e *Engine) openInPebble(span engine.Span) (memtable.View, *pebble.Iterator, error) {
	e.writer.throttle.usage.fileReads.Add(1)
	var iter *pebble.Iterator
	var err error
	view := e.memtables.ViewOf(span, func() { iter, err = e.db.NewIter(bounds(span)) })
	if err != nil {
		return view, nil, fmt.Errorf("scan state engine: %w", err)
	}
	return view, iter, nil
}

// confirm returns the result of a scan. If the map of tables has failed, Pebble first reads the span too, since only it
// can report a corrupt file.
func (e *Engine) confirm(span engine.Span, scanErr error) error {
	if !errors.Is(scanErr, tablemap.ErrRead) {
		return scanErr
	}
	iter, err := e.db.NewIter(bounds(span))
	if err == nil {
		err = visitAll(iter, ascending, func(_, _ []byte) bool { return true })
	}
	return cmp.Or(err, scanErr)
}

// NewBatch implements engine.Engine.
func (e *Engine) NewBatch() engine.Batch { return &memtable.Batch{} }

// Commit implements engine.Engine. It applies the batch to the newest memtable and to the value cache, and seals the
// memtable for flushing if it is full. It blocks if too many full memtables are not written to Pebble yet.
func (e *Engine) Commit(b engine.Batch) error {
	own, ok := b.(*memtable.Batch)
	invariant.Check(ok, "commit a %T to an engine on Pebble", b)
	if own.Empty() {
		return nil
	}
	e.writer.throttle.usage.countCommit(own.Bytes())
	if n := own.Deletions(); n > 0 {
		e.writer.throttle.usage.deletions.Add(int64(n))
	}
	err := e.addToMemtables(own)
	if err != nil {
		return err
	}
	own.Replay(e.values) // after the memtables, or a reader could put an old value back into the cache
	own.Reset()
	e.sweepValues()
	return e.sealIfFull()
}

// sweepValues frees the memory of cached values in key ranges that were deleted since the last call. The sweep runs
// in a throttled background goroutine, so that it does not delay the commit. With ManualCompaction it runs inline, to
// keep tests reproducible.
func (e *Engine) sweepValues() {
	// Every commit gets here, so the usual case is a plain load. The swap lets only one of several callers sweep.
	if n := e.values.Deletions(); e.swept.Load() == n || e.swept.Swap(n) == n {
		return
	}
	if e.writer.manual {
		for e.values.Sweep() {
		}
		return
	}
	e.writer.background.Go(func() {
		for e.values.Sweep() {
			e.writer.throttle.pause()
		}
	})
}

// NewSnapshot implements engine.Engine.
func (e *Engine) NewSnapshot() engine.Snapshot {
	s := &snapshot{usage: &e.writer.throttle.usage}
	s.view = e.memtables.View(func() { s.db = e.db.NewSnapshot() })
	return s
}

// Flush implements engine.Engine.
func (e *Engine) Flush() error {
	defer e.writer.throttle.skipPauses()()
	return e.FlushThrottled()
}

// FlushThrottled makes all earlier commits durable, as Flush does, but leaves background writes throttled in favor of
// client requests. It is for periodic flushes, which are not urgent. It first writes the engine's own memtables to
// Pebble, and then has Pebble flush its memtables to disk.
func (e *Engine) FlushThrottled() error {
	if err := e.writeAll(); err != nil {
		return err
	}
	if err := e.db.Flush(); err != nil {
		return fmt.Errorf("flush state engine: %w", err)
	}
	return e.removeObsolete()
}

// removeObsolete carries out the file removals that an engine with ManualCompaction defers, and does nothing in other
// engines. Removing files only at fixed points keeps crash tests reproducible: the files on disk must not depend on
// how fast Pebble's goroutines run.
func (e *Engine) removeObsolete() error {
	if e.removals == nil {
		return nil
	}
	e.db.TestOnlyWaitForCleaning()
	if err := e.removals.removeAll(); err != nil {
		return fmt.Errorf("remove files of the state engine: %w", err)
	}
	return nil
}

// Durable implements engine.Engine.
func (e *Engine) Durable() (engine.Snapshot, error) {
	it, err := e.db.NewIter(&pebble.IterOptions{OnlyReadGuaranteedDurable: true})
	if err != nil {
		return nil, fmt.Errorf("read durable state: %w", err)
	}
	return &durable{it: it}, nil
}

// DiskUsage implements engine.Engine. It reads file sizes, and the indexes of files that lie partly in the span.
func (e *Engine) DiskUsage(span engine.Span) (int64, error) {
	bytes, err := e.db.EstimateDiskUsage(span.Start, span.End)
	if err != nil {
		return 0, fmt.Errorf("estimate the size of a part of the state engine: %w", err)
	}
	return int64(bytes), nil
}

// Metrics implements engine.Engine. It locks the engine for some microseconds: call it for scrapes, not in loops.
func (e *Engine) Metrics() engine.Metrics {
	m, values := e.db.Metrics(), e.values.Stats()
	return engine.Metrics{
		ValueCacheBytes: values.Bytes, CacheHits: values.Hits, CacheMisses: values.Misses,
		DiskBytes:      int64(m.DiskSpaceUsage()),
		MemTableBytes:  int64(m.MemTable.Size) + e.memtables.Bytes(),
		CacheBytes:     m.BlockCache.Size,
		TableMapBytes:  e.tables.Bytes(),
		DirectReads:    e.reads.queue.Reads(),
		DiskWaits:      e.reads.waits.Load(),
		UrgentWaits:    e.reads.urgentWaits.Load(),
		SkippedRecords: e.writer.throttle.usage.skipped.Load(),
		Layers:         int64(m.Levels[0].Sublevels),
		Flushes:        m.Flush.Count,
		Compactions:    m.Compact.Count,
		WriteStalls:    e.counters.writeStalls.Load(),

		CompactionReadBytes: compactionReadBytes(m),
	}
}

// compactionReadBytes includes running compactions, unlike the statistics of the levels.
func compactionReadBytes(m *pebble.Metrics) int64 {
	for _, reads := range m.CategoryStats {
		if reads.Category.String() == "pebble-compaction" {
			return int64(reads.CategoryStats.BlockBytes - reads.CategoryStats.BlockBytesInCache)
		}
	}
	return 0
}

// Close implements engine.Engine. It waits for running flushes and compactions.
func (e *Engine) Close() error {
	// Turn throttling off, so that the background work that Close waits for ends as soon as possible.
	e.writer.throttle.unlimited.Store(true)
	defer e.writer.throttle.skipPauses()()
	e.writer.background.Wait()
	e.tables.Close()
	e.writer.follow(nil)
	err := e.db.Close()
	e.reads.queue.Close()
	if e.removals != nil {
		err = errors.Join(err, e.removals.removeAll())
	}
	if err != nil {
		return fmt.Errorf("close state engine: %w", err)
	}
	return nil
}
