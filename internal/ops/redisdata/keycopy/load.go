package keycopy

import (
	"cmp"
	"context"
	"sync"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// loadWriters write the records of a file in parallel.
const loadWriters = 8

// Records reads a file from its beginning. It calls add for each record, and advance with the bytes that it has read.
type Records func(add func(*rdb.Record) error, advance func(bytes int)) error

// Streamed is the size of a file that can be read only once, such as a pipe.
const Streamed = -1

// Load copies the records of a file with size bytes to the target, and then reads them again to verify them. Other keys
// of the target stay. If size is [Streamed], each batch of keys is verified as soon as it is written. Load ignores
// Source, Method, State, Save and Switch of config.
func Load(ctx context.Context, config Config, size int64, records Records) (p Progress, err error) {
	config.GiveUpAfter = cmp.Or(config.GiveUpAfter, DefaultGiveUpAfter)
	r := &run{config: config, queue: newQueue(1), reader: dump.Reader{Exact: config.Target.ExactExpiry()}}
	r.mu.suspects, r.mu.refused = map[Key]suspect{}, map[Key]string{}
	r.mu.lastSuccess = clock.Wall()
	passes := [][]task{{taskCopy}, {taskCheck}}
	if size == Streamed {
		passes = [][]task{{taskCopy, taskCheck}}
	}
	for _, tasks := range passes {
		r.mu.jobs = []job{{Task: tasks[0]}} // no other goroutine runs between the passes
		r.mu.progress.Total, r.mu.progress.Done = max(size, 0), 0
		if err = r.loadPass(ctx, records, tasks); err != nil {
			break
		}
		r.mu.jobs = []job{{Task: taskCheck}} // the copy is complete
	}
	// A file does not change, so the suspected differences are confirmed and counted here.
	r.settled(clock.Wall(), r.mu.suspects)
	p = r.progress()
	p.Problems, p.Lag = r.problems(), 0
	return p, err
}

// loadPass reads an RDB file once, and applies the tasks to its keys: taskCopy writes them to the target, and taskCheck
// verifies them. Records are collected into batches of one database, and up to loadWriters batches are written in
// parallel. The first failed batch cancels the pass. Staging keys, the temporary keys of an unfinished copy, are
// skipped.
func (r *run) loadPass(ctx context.Context, records Records, tasks []task) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var writers, reporter sync.WaitGroup
	defer reporter.Wait()
	defer cancel(nil)
	report := sync.OnceFunc(func() { reporter.Go(func() { _ = r.reportProgress(ctx, r.progress) }) })
	var batch []read
	bytes, semaphore := 0, make(chan struct{}, loadWriters)
	flush := func() {
		values := batch
		batch, bytes = nil, 0
		semaphore <- struct{}{}
		writers.Go(func() {
			defer func() { <-semaphore }()
			if err := r.loadBatch(ctx, values, tasks); err != nil {
				cancel(err)
			}
		})
	}
	err := records(func(record *rdb.Record) error {
		report() // not before the file has proved readable
		key := Key{record.Database, string(record.Key)}
		if record.Skipped != "" {
			if err := r.skipped(ctx, key, record, tasks[0]); err != nil {
				return err
			}
		} else if !command.IsStaging(key.Name) {
			v := dump.Value{Payload: dump.Encode(&record.Value), Expires: record.ExpireAt}
			if len(batch) > 0 && (batch[0].entry.key.Database != key.Database || len(batch) >= batchKeys ||
				bytes+len(v.Payload) > batchBytes) {
				flush()
			}
			batch, bytes = append(batch, read{entry: entry{key: key}, value: v}), bytes+len(v.Payload)
		}
		return context.Cause(ctx)
	}, r.countFileBytes)
	if len(batch) > 0 && ctx.Err() == nil { // also the keys before a damaged record
		flush()
	}
	writers.Wait()
	return cmp.Or(err, context.Cause(ctx))
}

// countFileBytes adds bytes that were read from the file to the progress of its pass.
func (r *run) countFileBytes(bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.Done += int64(bytes)
}

// loadBatch applies one task after the other to values, which belong to one database.
func (r *run) loadBatch(ctx context.Context, values []read, tasks []task) error {
	database := values[0].entry.key.Database
	if tasks[0] == taskCopy { // the comparison reads the same keys again
		r.mu.Lock()
		r.mu.progress.Keys += int64(len(values))
		r.mu.Unlock()
	}
	for _, t := range tasks {
		for i := range values {
			values[i].entry.task = t
		}
		if err := r.retry(ctx, func() error { return r.write(ctx, database, values) }); err != nil {
			return err
		}
	}
	return nil
}

// skipped handles an RDB record that has no value to copy. It creates the search indexes or loads the function library
// that the record holds. A key that cannot be imported is listed as rejected for the final report. Anything else is
// reported to the user at once.
func (r *run) skipped(ctx context.Context, key Key, record *rdb.Record, t task) error {
	if t != taskCopy { // the first pass has handled it
		return nil
	}
	if _, ok := r.config.Target.(Searchable); ok && record.Indexes != nil {
		var all []searchindex.Index
		for _, ix := range record.Indexes {
			all = append(all, searchindex.Index{SearchIndex: ix, Database: record.Database})
		}
		return r.createIndexes(ctx, all)
	}
	if record.Library != "" {
		r.restoreFunctions(ctx, rdb.SealFunctions([]string{record.Library}))
		return nil
	}
	if record.Key == nil {
		r.config.OnNote(record.Skipped)
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// A file has each key once, so keys that the report will not name need only be counted.
	if len(r.mu.refused) < maxDescribed {
		r.mu.refused[key] = record.Skipped
	} else {
		r.mu.progress.Refused++
	}
	return nil
}
