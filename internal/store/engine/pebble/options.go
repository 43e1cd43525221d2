package pebble

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
	"github.com/katakv/katakv/internal/store/engine/valuecache"
)

// formatVersion is the format of the files on disk. It is fixed here so that an upgrade of the library does not change
// it. This version has columnar blocks and a checksum in every table's footer; the next ones bring value separation,
// which makes reads of small values slower.
const formatVersion = pebble.FormatTableFormatV6

// Sizes. Together they bound a node's memory: the cache, usualMemTables times the size of one, and open files.
const (
	// DefaultCacheBytes leaves most of 1 GiB to the logs' windows, connections and the garbage collector. In a static
	// binary the cache is on Go's heap.
	DefaultCacheBytes = 128 << 20

	// DefaultMemTableBytes is half the size of one of our memtables. With 100,000 keys, larger ones cost more CPU
	// time for each write than they save in flushes.
	DefaultMemTableBytes = 16 << 20

	// memTables is how many of Pebble's memtables may wait for a flush before Pebble blocks writes.
	memTables = 4

	// tablesShare is the size of one of our memtables in units of Options.MemTableBytes: a large one writes keys that
	// change often to disk only once. pebbleShare divides that unit for Pebble's own memtables, which then hold little
	// and are flushed often.
	tablesShare, pebbleShare = 2, 4

	// usualMemTables is how many memtables Pebble holds between bursts: the active one, and one that it keeps for
	// reuse. Pebble counts them in the block cache, which is made larger by their size. More memtables, and batches of
	// half a memtable or more, which Pebble queues for a flush as they are, displace cached blocks until they are
	// flushed.
	usualMemTables = 2

	// maxOpenFiles bounds the tables that Pebble and the map of tables have open together. Each may be opened a second
	// time to bypass the page cache. So that all these take at most a fifth of the files that the process may open, the
	// bound is at most a tenth (openFilesShare) of them. Pebble itself needs 64.
	maxOpenFiles   = 20_000
	openFilesShare = 10

	// scannedFiles is enough for a few of Pebble's scans through a deep level 0.
	scannedFiles = 500

	// blockBytes is a compromise between the size of the index and the bytes that a read of one key must decompress.
	blockBytes = 4 << 10

	// indexBlockBytes is the size above which an index gets a second level. A read that the map of tables leaves to
	// Pebble may have to load such a block, and the block cache keeps none that exceeds one of its shards.
	indexBlockBytes = 32 << 10

	// l0CompactionThreshold is the read amplification of level 0 that starts a compaction.
	l0CompactionThreshold = 4

	// mappedLayers is the depth of level 0 from which the map of tables scans even collections that are in memory.
	// Pebble would look into each layer.
	mappedLayers = 4 * l0CompactionThreshold

	// neverStopWrites replaces l0StopWrites in an engine without automatic compactions.
	neverStopWrites = 1 << 20

	// l0StopWrites is the read amplification of level 0 at which commits wait for compactions. It is far above
	// the depths at which writers are slowed, because a core that waits cannot serve any request.
	l0StopWrites = 160

	// lBaseMaxBytes is the size of the first level below 0. While that level is the only one, up to ten times this
	// size, Pebble leaves two layers in level 0 for each lBaseMaxBytes of it, which every read has to look into.
	lBaseMaxBytes = 256 << 20

	// l0TableBytes is the size of a table in level 0; it doubles with each level. Each table is synced, and a read of
	// one that is not open costs several reads of the disk. flushSplitBytes divides flushes at the same keys, so that
	// one compaction takes only a part of level 0.
	l0TableBytes, flushSplitBytes = 8 << 20, 2 << 20

	// tablesPerStep is how many tables of level 0 make up Options.StepBytes, so that a range between two fences
	// consists of several tables of the next level.
	tablesPerStep = 4

	// processorsPerCompaction is how many CPUs a node needs for each compaction that may run at a time. Two
	// always may. Further ones run only while the first cannot keep up.
	processorsPerCompaction, leastCompactions = 2, 2

	// deletedBytesPerSecond spreads the removal of a large compaction's inputs over time: where the file system
	// discards freed blocks, a burst of removals delays the log's syncs. It applies to each compaction that may run,
	// and must exceed what one writes. Pebble goes faster only when space is short, so obsolete tables would pile up.
	deletedBytesPerSecond = 512 << 20

	// stagedTableBytes is about the size, uncompressed, of one table of an ingestion.
	stagedTableBytes = 32 << 20
)

// Options of [Open]. For production only Fatal must be set.
type Options struct {
	// FS is the file system; nil is the real one.
	FS vfs.FS
	// CacheBytes bounds the caches of blocks and values, without memtables; 0 means DefaultCacheBytes.
	CacheBytes int64
	// MemTableBytes is half the size at which one of our memtables is written to Pebble; 0 means DefaultMemTableBytes.
	// Tests that decide themselves when to flush set it high.
	MemTableBytes int64
	// StepBytes, unless zero, makes memtables and tables small enough that a flush or a compaction takes about so much
	// disk space. It has an effect only on small disks.
	StepBytes int64
	// SpendableBytes, unless nil, measures how much more disk space the engine may use. A compaction is aborted when
	// that is only enough to flush the memtables.
	SpendableBytes func() int64
	// ManualCompaction is for reproducible tests. Pebble does not compact by itself and no background goroutine writes
	// to it, because their timing would be chance.
	ManualCompaction bool
	// MustExist makes Open fail if dir has no engine, so that a lost engine is not replaced by an empty one.
	MustExist bool
	// ReadsYield makes a read that has to wait for the disk let other goroutines run first. Then the disk serves many
	// reads at once, but a single one takes longer on busy CPUs; see [Engine.Urgent].
	ReadsYield bool
	// MachineBytes is the memory of the machine or container. Reads that may yield bypass the kernel's page cache if
	// the tables are larger than that and the cache seldom has what they want. 0 means never.
	MachineBytes int64
	// Memory, unless nil, is where compactions of very large records reserve.
	Memory *account.Budget
	// Logger gets Pebble's messages; nil discards them.
	Logger *slog.Logger
	// Barrier, unless nil, is called before commits or an ingestion can reach the disk. It syncs the caller's log, so
	// that no crash leaves the engine ahead of that. It must not use the engine.
	Barrier func() error

	// OnFlush is called after each flush, when Durable shows its effect. The package comment says what it may do.
	OnFlush func()
	// Relieved is called when [Engine.Congested] may have turned false. It must not block.
	Relieved func()
	// Fatal is called when the engine can no longer be trusted, such as after a failed write or sync or for a corrupt
	// file. It must stop the process. If it returns, the goroutine that met the error blocks for ever. Nil panics.
	// [disk.Full] tells whether the error is only a full disk: then the data is intact and can be opened again.
	Fatal func(error)

	// tune changes Pebble's own options in tests, which check that results do not depend on them.
	tune func(*pebble.Options)
}

// ToolOptions returns the options for an engine in a command-line tool. It takes at most about half of the Go runtime's
// memory limit.
func ToolOptions(fatal func(error)) Options {
	const cacheShare, memTableShare, leastMemTableBytes = 4, 32, 1 << 20
	limit := debug.SetMemoryLimit(-1) // only reads it
	return Options{
		Fatal: fatal, CacheBytes: min(limit/cacheShare, DefaultCacheBytes),
		MemTableBytes: min(max(limit/memTableShare, leastMemTableBytes), DefaultMemTableBytes),
	}
}

// counters are updated by Pebble's goroutines.
type counters struct {
	writeStalls atomic.Int64
}

// pebbleOptions builds Pebble's configuration from the engine's options. It connects Pebble to the engine's
// throttling, compaction scheduling and handling of fatal errors. The write-ahead log is off because the Raft log
// serves as one.
func (o *Options) pebbleOptions(c *counters, w *tableWriter, tables *tablemap.Map) *pebble.Options {
	compactions := max(runtime.GOMAXPROCS(0)/processorsPerCompaction, leastCompactions)
	events := listener(c, w, tables)
	openFiles, _ := openTables()
	p := &pebble.Options{
		FS:                          &fatalDirs{FS: o.FS, fatal: w.fatal},
		ErrorIfNotExists:            o.MustExist,
		DisableWAL:                  true,
		DisableAutomaticCompactions: o.ManualCompaction,
		FormatMajorVersion:          formatVersion,
		MemTableSize:                uint64(orDefault(o.MemTableBytes, DefaultMemTableBytes)),
		MemTableStopWritesThreshold: memTables,
		MaxOpenFiles:                openFiles,
		L0CompactionThreshold:       l0CompactionThreshold,
		L0StopWritesThreshold:       l0StopWrites,
		LBaseMaxBytes:               lBaseMaxBytes,
		FlushSplitBytes:             flushSplitBytes,
		CompactionConcurrencyRange:  func() (int, int) { return 1, compactions },
		EventListener:               &events,
		Logger:                      logger{log: w.log, fatal: w.fatal},
	}
	// A flushable ingest may return while it is only queued in memory, but an ingestion must be durable on return.
	p.Experimental.DisableIngestAsFlushable = func() bool { return true }
	p.Experimental.SpanPolicyFunc = w.fences.spanPolicy
	p.TargetFileSizes[0] = min(l0TableBytes, orDefault(o.StepBytes/tablesPerStep, l0TableBytes))
	if !o.ManualCompaction {
		w.compactions = newScheduler(w.admitsCompaction, w.countLayers, &w.large)
		p.Experimental.CompactionScheduler = w.compactions
		p.TargetByteDeletionRate = compactions * deletedBytesPerSecond
		// Our own memtables buffer the commits, so Pebble's can be small. More of them may wait, for the same total.
		p.MemTableSize /= pebbleShare
		p.MemTableStopWritesThreshold *= pebbleShare
	} else {
		p.L0StopWritesThreshold = neverStopWrites
	}
	// The filter policies also throttle flushes and compactions, because Pebble calls them for each key it writes.
	for i := range p.Levels {
		p.Levels[i].BlockSize = blockBytes
		p.Levels[i].IndexBlockSize = indexBlockBytes
		p.Levels[i].FilterPolicy = throttledPolicy{tablemap.NewFilterPolicy(), &w.throttle, toLowerLevel}
	}
	p.Levels[0].FilterPolicy = throttledPolicy{tablemap.NewPreciseFilterPolicy(), &w.throttle, toLevel0}
	p.BlockPropertyCollectors = []func() pebble.BlockPropertyCollector{tablemap.NewFilterMark}
	// All levels are compressed. A table that overlaps no other reaches the last level as it is, and may stay for good.
	p.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	if o.tune != nil {
		o.tune(p)
	}
	p.EnsureDefaults()
	return p
}

// blocksShare gives a sixth of the cache memory to blocks and the rest to values that are read one by one. Such a
// read costs a tenth of one from a block, and a block is cached whole for one value. Every other read needs the blocks
// with indexes and filters: a hundredth of the data.
const blocksShare = 6

// caches returns Pebble's block cache, in which Pebble also counts its memtables, and the cache of values.
func (o *Options) caches() (*pebble.Cache, *valuecache.Cache) {
	bytes := orDefault(o.CacheBytes, DefaultCacheBytes)
	return pebble.NewCache(BlockBytes(bytes, orDefault(o.MemTableBytes, DefaultMemTableBytes))),
		valuecache.New(bytes - bytes/blocksShare)
}

// The map of tables takes its memory from the values. Each read that the cache cannot answer needs its indexes, so it
// may take up to mostTableMapEighths of the cache memory. Beyond usualTableMapEighths it drops the largest filters.
const usualTableMapEighths, mostTableMapEighths = 2, 5

// spansShare sizes the cache of spans, as a divisor of the cache memory. It holds the data of some hundred requests
// until their core has read it, and takes no memory while reads do not wait for the disk.
const spansShare = 16

func (o *Options) tableMap(values *valuecache.Cache) *tablemap.Map {
	eighth := orDefault(o.CacheBytes, DefaultCacheBytes) / 8
	_, tables := openTables()
	return tablemap.New(tablemap.Limits{
		Tables: tables, Bytes: mostTableMapEighths * eighth, ComfortBytes: usualTableMapEighths * eighth,
	}, values)
}

// openTables divides the open tables. The map gets most, since it needs all tables, and Pebble only those in use.
func openTables() (inPebble, inMap int) {
	all := min(maxOpenFiles, disk.MaxOpenFiles()/openFilesShare)
	inPebble = max(all/4, min(all/2, scannedFiles))
	return inPebble, all - inPebble
}

// BlockBytes returns how much memory Pebble's block cache takes. A program with cgo allocates it outside Go's heap.
func BlockBytes(cacheBytes, memTableBytes int64) int64 {
	return cacheBytes/blocksShare + usualMemTables*memTableBytes/pebbleShare
}

func (o *Options) logger() *slog.Logger {
	if o.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Logger
}

// listener returns the handlers for Pebble's events. They report background errors and corruption as fatal, notify
// the table map and the node of flushes, and log stalls. Other handlers stay nil, so that Pebble does not prepare
// their events.
func listener(c *counters, w *tableWriter, tables *tablemap.Map) pebble.EventListener {
	log, fatal := w.log, w.fatal
	return pebble.EventListener{
		// An error of a flush or compaction is fatal, although Pebble would retry: after a failed sync the kernel may
		// have dropped the unwritten pages. The exception is a compaction that spaceGuard has aborted.
		BackgroundError: func(err error) {
			if errors.Is(err, errNoSpace) {
				w.compactionAborted()
				return
			}
			fatal(fmt.Errorf("state engine: %w", err))
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			// info.String would add Pebble's stack of over fifty lines, which hides the message.
			fatal(&disk.CorruptError{Cause: fmt.Errorf("state engine: corrupt file %s: %w", info.Path, info.Details)})
		},
		FlushEnd: func(info pebble.FlushInfo) {
			tables.Flushed(info)
			// info.Err is ignored: it is also set when a flush had nothing to write, and a flush that failed calls
			// BackgroundError.
			w.onFlush()
			log.Debug("flushed", "inputBytes", info.InputBytes, "duration", info.TotalDuration)
		},
		TableDeleted: func(pebble.TableDeleteInfo) { tables.TablesChanged() },
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			c.writeStalls.Add(1)
			log.Warn("write stall: waiting for flushes or compactions", "reason", info.Reason)
		},
	}
}

// fatalFunc wraps the node's handler for fatal engine errors in a function that never returns. The handler must stop
// the process. If it returns first, the calling goroutine blocks forever, so that it cannot continue as if the failed
// write had succeeded.
func fatalFunc(fatal func(error)) func(error) {
	return func(err error) {
		if fatal == nil {
			panic("BUG: no Fatal was given: " + err.Error())
		}
		fatal(err)
		select {}
	}
}

// logger is Pebble's logger on slog. Infof gets one line for each flush and compaction, so it logs at debug level.
type logger struct {
	log   *slog.Logger
	fatal func(error)
}

// Infof implements pebble.Logger.
func (l logger) Infof(format string, args ...any) {
	l.log.Debug("pebble: " + fmt.Sprintf(format, args...))
}

// Errorf implements pebble.Logger.
func (l logger) Errorf(format string, args ...any) {
	l.log.Error("pebble: " + fmt.Sprintf(format, args...))
}

// Fatalf implements pebble.Logger. It does not return. Pebble formats the cause into the message, so Fatalf keeps the
// cause separately: the receiver must be able to tell a full disk from a broken one.
func (l logger) Fatalf(format string, args ...any) {
	err := &fatalError{message: "state engine: " + fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err.cause = cause
		}
	}
	l.fatal(err)
}

// fatalError is a message that already contains its cause.
type fatalError struct {
	message string
	cause   error // or nil
}

// Error implements error.
func (e *fatalError) Error() string { return e.message }

// Unwrap returns the cause.
func (e *fatalError) Unwrap() error { return e.cause }

func orDefault(n, def int64) int64 {
	if n == 0 {
		return def
	}
	return n
}
