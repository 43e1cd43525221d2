package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// DefaultConnections keeps several shards busy. Each connection writes one frame at a time.
	DefaultConnections = 16
	// DefaultGiveUpAfter is longer than any failover, and than the restart of a node that has much of its log to
	// replay.
	DefaultGiveUpAfter = time.Minute

	// saveEvery is how often the progress is saved. What was written since then is written again after an interruption.
	saveEvery = time.Second
)

// Choice selects the records to restore and the database to write to. The zero value means all records, each to its own
// database.
type Choice struct {
	// One selects only the records of database From, and writes them to database Into.
	One  bool  `json:"one,omitempty"`
	From uint8 `json:"from,omitempty"`
	Into uint8 `json:"into,omitempty"`
}

// Written counts what happened to the records of a frame, or of all frames.
type Written struct {
	Records int64 `json:"records"`
	Bytes   int64 `json:"bytes"`
	// Expired counts records that were left out because they had expired.
	Expired int64 `json:"expired"`
	// Damaged counts records that could not be read, with SkipDamaged.
	Damaged int64 `json:"damaged,omitempty"`
	// Databases counts the written records by the database that they were written to. Expiring counts those of them
	// that will expire.
	Databases map[uint8]int64 `json:"databases,omitempty"`
	Expiring  map[uint8]int64 `json:"expiring,omitempty"`
	ExtrasWritten
}

// add adds the counts of one frame to the total.
func (w *Written) add(more *Written) {
	w.Records += more.Records
	w.Bytes += more.Bytes
	w.Expired += more.Expired
	for _, pair := range []struct {
		sum  *map[uint8]int64
		more map[uint8]int64
	}{{&w.Databases, more.Databases}, {&w.Expiring, more.Expiring}} {
		if *pair.sum == nil {
			*pair.sum = make(map[uint8]int64)
		}
		for database, n := range pair.more {
			(*pair.sum)[database] += n
		}
	}
}

// Target is the cluster to restore into.
type Target interface {
	// Look describes the cluster as it is now.
	Look(ctx context.Context) (*Cluster, error)
	// Count returns the number of keys of each database.
	Count(ctx context.Context) (map[uint8]int64, error)
	// Write lets a node write the records of a frame that the choice selects: see [Frame.Writes]. After an error some
	// may have been written, or may still be.
	Write(ctx context.Context, address string, frame Frame, choice Choice) (Written, error)
	// WriteExtras adds scripts, and users if the cluster has none of its own.
	WriteExtras(ctx context.Context, extras *Extras) (ExtrasWritten, error)
}

// RestoreOptions configures [Restore]. All fields but Progress may be zero.
type RestoreOptions struct {
	Choice
	Connections int
	GiveUpAfter time.Duration
	// WithoutUsers leaves out the backup's users.
	WithoutUsers bool
	// SkipDamaged restores the intact frames of a damaged backup.
	SkipDamaged bool
	// Progress is the name of the progress file. If it exists, the restore continues from there, unless Restart is set.
	Progress string
	Restart  bool
	// OnResume is called if the restore continues an earlier one. OnProgress is called now and then, by one goroutine
	// at a time.
	OnResume   func(Written)
	OnProgress func(Written)
	// OnTrouble is called with the reason when a frame is sent again.
	OnTrouble func(error)
}

// Restore writes the backup in dir into a cluster, or resumes an interrupted restore from its progress file. It first
// checks that the cluster can hold the data and, unless it resumes, that the target databases are empty. After the keys
// are written, it verifies their number, and then writes users, scripts, functions and index definitions. Once writing
// has begun, the counts are returned also with an error.
//
// With options.One, only one database is restored. The manifest's total then does not apply, and is not verified.
func Restore(ctx context.Context, dir string, target Target, options RestoreOptions) (*Written, error) {
	options.Connections = cmp.Or(options.Connections, DefaultConnections)
	options.GiveUpAfter = cmp.Or(options.GiveUpAfter, DefaultGiveUpAfter)
	m, err := ReadManifest(dir)
	if err != nil {
		return nil, err
	}
	for i := range m.Files { // check all files before writing anything
		in, err := openFile(dir, &m.Files[i])
		switch {
		case err == nil:
			_ = in.Close() // a failure does not matter: nothing was written
		case !options.SkipDamaged:
			return nil, damaged(&m.Files[i], err)
		}
	}
	cluster, err := target.Look(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkTarget(m, cluster, options.Choice); err != nil {
		return nil, err
	}
	f := newRestoreRun(dir, m, target, cluster, &options)
	resumed, err := f.loadProgress()
	if err != nil {
		return nil, err
	}
	if resumed && options.OnResume != nil {
		options.OnResume(f.written)
	}
	if !resumed {
		if err := CheckEmpty(ctx, target, options.Choice); err != nil {
			return nil, err
		}
	}
	if err := f.run(ctx); err != nil {
		return &f.written, err
	}
	if missing := m.Records - f.written.Records - f.written.Expired; !options.One && missing != 0 {
		if !options.SkipDamaged {
			return &f.written, fmt.Errorf("the backup is damaged: %s %s missing: "+
				"run katakv backup verify for details",
				english.Count(missing, "key"), english.Plural(missing, "is", "are"))
		}
		f.written.Damaged = missing
	}
	if err := checkCounts(ctx, target, &f.written, options.Choice); err != nil {
		return &f.written, err
	}
	if err := f.writeExtras(ctx); err != nil {
		return &f.written, err
	}
	return &f.written, f.removeProgress()
}

func damaged(file *File, err error) error {
	return fmt.Errorf("the backup is damaged: %v: %w: run katakv backup verify for details; replace the file from "+
		"another copy, or restore the rest with --skip-damaged",
		file, err)
}

// checkTarget returns an error, before a restore writes anything, if the cluster cannot hold the chosen records of a
// backup: its feature level is too low, a value exceeds its size limit, its memory limits would
// evict keys, or its clients would not see the backup's unsharded database 0.
func checkTarget(m *Manifest, cluster *Cluster, choice Choice) error {
	if choice.One && m.Databases[choice.From] == 0 {
		return fmt.Errorf("the backup has no keys in database %d", choice.From)
	}
	if err := cluster.checkLevel(); err != nil {
		return err
	}
	if limit := cluster.Settings.MaxValueBytes; m.LargestValue > limit {
		return fmt.Errorf("the backup has a value of %d bytes, and the cluster's limit is %d: %s",
			m.LargestValue, limit, command.ValueLimitAdvice(m.LargestValue))
	}
	if err := checkLimits(m, &cluster.Settings.Limits, choice); err != nil {
		return err
	}
	single := choice.One && choice.Into == slot.Single || !choice.One && m.Databases[slot.Single] > 0
	if single && cluster.Settings.PlainDatabase0.OrDefault() != placement.DatabaseSingle {
		return errors.New("the backup has keys in an unsharded database 0, which clients would not see here: " +
			"run katakv set plain-database-0=single first")
	}
	return nil
}

// estimateError is the fraction, as a divisor, by which the size in a manifest may exceed the size that a limit counts.
const estimateError = 8

// checkLimits returns an error if the target cluster's size limits would evict restored keys. A manifest has only the
// total size, so each database is assumed to have its share by the number of keys. That is only an estimate, so
// exceeding a limit is an error only if the limit is also stricter than the one under which the source held the data. A
// limit that all databases share is also an error if the total exceeds it by more than the estimate's margin.
func checkLimits(m *Manifest, limits *placement.DatabaseLimits, choice Choice) error {
	var total, sourceLimit int64 // of the databases under a limit for all
	for from := range uint8(placement.AllDatabases) {
		into := from
		if choice.One {
			into = choice.Into
		}
		if m.Databases[from] == 0 || choice.One && from != choice.From {
			continue
		}
		bytes := int64(float64(m.Bytes) * float64(m.Databases[from]) / float64(m.Records))
		into = limits.Governing(into)
		limit := limits[into]
		evicts := limit.EvictsMoreThan(m.Settings.Limits[from])
		if into == placement.AllDatabases {
			total, sourceLimit = total+bytes, max(sourceLimit, m.Settings.Limits[from].MaxBytes)
			// The source may have had the same limit for each database instead of one for all.
			bytes, evicts = total, evicts || limit.EvictsMoreThan(placement.DatabaseLimit{
				MaxBytes: total - total/estimateError, Eviction: limit.Eviction,
			})
		}
		if evicts && bytes > limit.MaxBytes {
			return fmt.Errorf("the backup has about %d bytes for %s, whose limit of %d bytes would evict "+
				"keys: raise max-bytes first", bytes, placement.DescribeDatabase(into), limit.MaxBytes)
		}
	}
	return checkSharedLimit(total, limits[placement.AllDatabases].MaxBytes, sourceLimit)
}

// maxExpansion is about how many times larger than in a backup a limit counts a collection of small elements.
const maxExpansion = 8

// checkSharedLimit returns an error if a backup may not fit the target's maxmemory, the limit that all databases share:
// the source had a higher limit, and the data may need it. That is usual after the adoption of Redis's files, which
// raises the limit above the configured maxmemory. target and source are the limits in bytes; zero means none.
func checkSharedLimit(backupBytes, target, source int64) error {
	if target == 0 || source <= target || backupBytes*maxExpansion <= target {
		return nil
	}
	return fmt.Errorf("the backup comes from a cluster with a limit of %d bytes, and may not fit into this one's "+
		"maxmemory of %d bytes: run CONFIG SET maxmemory %[1]d first", source, target)
}

// CheckEmpty returns an error if the cluster has keys in a database that a restore with this choice writes to.
func CheckEmpty(ctx context.Context, target Target, choice Choice) error {
	keys, err := target.Count(ctx)
	if err != nil {
		return fmt.Errorf("check that the cluster is empty: %w", err)
	}
	for database := range uint8(slot.Single + 1) {
		switch n := keys[database]; {
		case n == 0:
		case !choice.One:
			return fmt.Errorf("the cluster holds %s in database %d, and the target must be empty: "+
				"restore into a new cluster, or one database into an empty one with --database %d --into N",
				english.Count(n, "key"), database, database)
		case choice.Into == database:
			return fmt.Errorf("database %d holds %s, and the target must be empty: "+
				"choose an empty database with --into", database, english.Count(n, "key"))
		}
	}
	return nil
}

// checkCounts verifies after a restore that each target database holds as many keys as were written to it. Keys with a
// TTL may have expired meanwhile, so the count may be lower by their number.
func checkCounts(ctx context.Context, target Target, written *Written, choice Choice) error {
	keys, err := target.Count(ctx)
	if err != nil {
		return fmt.Errorf("all keys were restored, but counting them failed: %w", err)
	}
	for database := range uint8(slot.Single + 1) {
		most := written.Databases[database]
		least := most - written.Expiring[database]
		if n := keys[database]; (!choice.One || choice.Into == database) && (n < least || n > most) {
			return fmt.Errorf("the restore wrote %s to database %d, but it holds %d: "+
				"check whether clients wrote to it during the restore, or max-bytes has evicted keys",
				english.Count(most, "key"), database, n)
		}
	}
	return nil
}

var sendBackoff = backoff.Exponential{First: 50 * time.Millisecond, Max: 2 * time.Second}

// sender sends frames to one node at a time. After a failure it chooses the next node.
type sender struct {
	run     *restoreRun
	current int // position in the cluster's addresses
}

// send writes one frame. It retries at other nodes until one accepts the frame, the error is final, or GiveUpAfter has
// passed.
func (s *sender) send(ctx context.Context, p *pendingFrame) error {
	began := clock.Monotonic()
	addresses := s.run.cluster.Addresses
	for retry := 0; ; retry++ {
		address := addresses[s.current%len(addresses)]
		written, err := s.run.target.Write(ctx, address, p.frame, s.run.options.Choice)
		var permanent *FinalError
		switch {
		case err == nil:
			p.written = written
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.As(err, &permanent):
			return fmt.Errorf("node at %s: %w", address, err)
		case clock.Monotonic()-began > s.run.options.GiveUpAfter:
			return fmt.Errorf("no frame was accepted for %v: node at %s: %w", s.run.options.GiveUpAfter, address, err)
		}
		s.run.reportRetry(fmt.Errorf("node at %s: %w", address, err))
		s.current++
		if err := clock.Sleep(ctx, sendBackoff.Delay(retry)); err != nil {
			return err
		}
	}
}

// runSenders writes all frames through several connections, and returns when there are no more.
func (f *restoreRun) runSenders(ctx context.Context, cancel context.CancelCauseFunc, frames <-chan *pendingFrame) {
	var group sync.WaitGroup
	for i := range f.options.Connections {
		group.Go(func() {
			s := sender{run: f, current: i}
			for p := range frames {
				// Frames are written in any order, except that the chunks of one collection must arrive in order.
				// Waiting cannot deadlock: the previous frame has left the channel earlier, so another sender has it.
				if p.previous != nil {
					select {
					case <-p.previous.finished:
					case <-ctx.Done():
					}
				}
				if ctx.Err() == nil {
					if err := s.send(ctx, p); err != nil {
						cancel(err)
					} else if err := f.finishFrame(p); err != nil {
						cancel(err)
					}
				}
				f.releaseMemory(p)
			}
		})
	}
	group.Wait()
}
