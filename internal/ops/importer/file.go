package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// fileWriters write what a file holds, in parallel.
const fileWriters = 8

// File is an RDB file.
type File struct {
	// Open opens the file, once for copying and once for comparing.
	Open func() (io.ReadCloser, error)
	// Size is the length of the file in bytes, for the progress.
	Size int64
	// AllowAOFBase imports the base of an append-only file instead of returning [ErrAOFBase].
	AllowAOFBase bool
}

// ErrAOFBase refuses a file that is valid but probably incomplete.
var ErrAOFBase = errors.New("this is only the base of an append-only file (AOF): " +
	"it lacks all writes since the last rewrite")

// LoadFile copies the keys of an RDB file to the target, and compares them. Other keys of the target stay. It uses
// config as [Run] does, but for Source, Method, State, Save and Switch.
func LoadFile(ctx context.Context, file File, config Config) (Progress, error) {
	config.GiveUpAfter = cmp.Or(config.GiveUpAfter, DefaultGiveUpAfter)
	r := &run{config: config, queue: newQueue(1), exactExpiry: config.Target.exactExpiry()}
	r.mu.suspects, r.mu.refused = map[Key]suspect{}, map[Key]string{}
	r.mu.lastSuccess = clock.Wall()
	var err error
	for _, t := range []task{taskCopy, taskCheck} {
		r.beginFile(file.Size, t)
		if err = r.loadPass(ctx, file, t); err != nil {
			break
		}
	}
	r.settled(clock.Wall(), r.mu.suspects)
	p := r.progress()
	p.Problems, p.Lag = r.problems(), 0
	return p, err
}

// beginFile begins a pass over a file, whose progress is counted in bytes.
func (r *run) beginFile(size int64, t task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.jobs = []job{{Task: t}}
	r.mu.progress.Total, r.mu.progress.Done = size, 0
}

// loadPass does a task with each key of the file.
func (r *run) loadPass(ctx context.Context, file File, t task) error {
	in, err := file.Open()
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	records, err := rdb.NewReader(&counter{Reader: in, run: r}, math.MaxInt32)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	batches := make(chan []read)
	var writers, reporter sync.WaitGroup
	for range fileWriters {
		writers.Go(func() {
			for batch := range batches {
				database := batch[0].entry.key.Database
				if err := r.insist(ctx, func() error { return r.write(ctx, database, batch) }); err != nil {
					cancel(err)
				}
			}
		})
	}
	reporter.Go(func() { _ = r.reportProgress(ctx) })
	err = r.readRecords(ctx, file, records, t, batches)
	close(batches)
	writers.Wait()
	err = cmp.Or(err, context.Cause(ctx))
	cancel(err)
	reporter.Wait()
	return err
}

// counter counts what is read of a file.
type counter struct {
	io.Reader
	run *run
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.run.scanned(n)
	return n, err
}

// readRecords divides the keys of a file into batches, each of one database.
func (r *run) readRecords(ctx context.Context, file File, records *rdb.Reader, t task, batches chan<- []read) error {
	var batch []read
	bytes := 0
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		select {
		case batches <- batch:
			batch, bytes = nil, 0
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	last := "its beginning"
	for {
		record, err := records.Next()
		// The header is known after the first call, so nothing has been written yet.
		if !file.AllowAOFBase && records.Info("aof-base") == "1" {
			return ErrAOFBase
		}
		if errors.Is(err, io.EOF) {
			return flush()
		}
		if err != nil {
			return errors.Join(fmt.Errorf("behind %s: %w", last, err), flush())
		}
		key := Key{record.Database, string(record.Key)}
		if record.Key != nil {
			last = fmt.Sprintf("key %.60q of database %d", key.Name, key.Database)
		}
		if record.Skipped != "" {
			r.skipped(ctx, key, record, t)
			continue
		}
		if !r.config.Source.takes(key.Database) || command.IsStaging(key.Name) {
			continue
		}
		payload := payloadOf(&record.Value)
		if len(batch) > 0 && (batch[0].entry.key.Database != key.Database || len(batch) >= batchKeys ||
			bytes+len(payload) > batchBytes) {
			if err := flush(); err != nil {
				return err
			}
		}
		batch = append(batch, read{
			entry: entry{key: key, task: t}, value: value{payload: payload, expires: record.ExpireAt},
		})
		bytes += len(payload)
	}
}

// skipped handles a record without a value. It loads a function library, and lists a key that cannot be imported for
// the report at the end.
func (r *run) skipped(ctx context.Context, key Key, record *rdb.Record, t task) {
	if t != taskCopy { // the first pass has noted it
		return
	}
	if record.Library != "" {
		r.restoreFunctions(ctx, rdb.SealFunctions([]string{record.Library}))
		return
	}
	if record.Key == nil {
		r.config.OnNote(record.Skipped)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.refused) < maxRefused {
		r.mu.refused[key] = record.Skipped
	}
}
