package bulkload

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
)

// batch is a list of records that one worker processes together.
type batch []record

// distributor reads a stream and distributes its records to workers.
type distributor struct {
	config  Config
	tracker *tracker
	queues  []chan batch
	filling []batch // by worker: the batch that is being filled
	bytes   []int   // by worker: size of that batch
	cancel  context.CancelCauseFunc
	// incomplete is the error for an input that is truncated after its last record, or nil. The records before are
	// still processed.
	incomplete error
}

// distribute is the driver of [Write] and [Verify]. It parses the records of in on the calling goroutine, and hands
// them in batches to one worker for each connection, made by newWorker. The first error cancels the run. OnProgress is
// called once more at the end, and never after distribute has returned.
func distribute(
	ctx context.Context, in io.Reader, config Config, newWorker func(f *distributor, index int) worker,
) (Progress, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &distributor{
		config: config, tracker: newTracker(config.Connections, config.From), cancel: cancel,
		filling: make([]batch, config.Connections), bytes: make([]int, config.Connections),
	}
	var workers, reporter sync.WaitGroup
	for i := range config.Connections {
		queue := make(chan batch, 2)
		f.queues = append(f.queues, queue)
		workers.Go(func() { f.runWorker(ctx, newWorker(f, i), i, queue) })
	}
	stop := make(chan struct{})
	if config.OnProgress != nil {
		reporter.Go(func() { f.reportProgress(stop) })
	}
	err := f.read(ctx, in)
	if err != nil {
		cancel(err)
	}
	for _, queue := range f.queues {
		close(queue)
	}
	workers.Wait()
	close(stop)
	reporter.Wait()
	progress, err := f.tracker.progress(), cmp.Or(context.Cause(ctx), f.incomplete)
	progress.Complete = err == nil
	if config.OnProgress != nil {
		config.OnProgress(progress)
	}
	return progress, err
}

// worker processes batches in a goroutine of its own.
type worker interface {
	// process returns once every record of the batch has succeeded, or with an error that ends the run.
	process(ctx context.Context, records batch) error
	close()
}

// runWorker lets a worker process the batches of its queue until the queue is closed.
func (f *distributor) runWorker(ctx context.Context, w worker, index int, queue <-chan batch) {
	defer w.close()
	for records := range queue {
		if ctx.Err() != nil {
			continue // empty the queue, so that the reader does not block
		}
		if err := w.process(ctx, records); err != nil {
			f.cancel(err)
			continue
		}
		f.tracker.finishBatch(index)
	}
}

// reportProgress calls OnProgress regularly until stop is closed.
func (f *distributor) reportProgress(stop <-chan struct{}) {
	ticker := clock.NewTicker(f.config.ProgressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			f.config.OnProgress(f.tracker.progress())
		case <-stop:
			return
		}
	}
}

// read parses the input of a bulk load, and hands its records to the workers in batches. It reports duplicate keys, and
// skips invalid records if SkipBad is set.
func (f *distributor) read(ctx context.Context, in io.Reader) error {
	records, err := openSource(in, &f.config, f.tracker.addNote)
	if err != nil {
		return err
	}
	keys := duplicates{limit: maxRememberedKeys, lines: map[uint64]int64{}}
	for ctx.Err() == nil {
		before := records.at()
		record, found, err := records.next()
		if found && (f.config.Document || record.document) {
			record, found, err = record.asDocument()
		}
		switch {
		case found:
			keys.add(&record, f.tracker.addNote)
			err = f.add(ctx, record, before)
		case errors.As(err, new(badRecord)):
			if f.config.SkipBad {
				f.tracker.skip(err)
				err = nil
			}
		case errors.Is(err, io.EOF):
			return f.finishInput(ctx, nil)
		case errors.Is(err, ErrIncomplete):
			return f.finishInput(ctx, err)
		}
		if err != nil {
			return err
		}
		// Advance only after add has registered the record's batch, or a saved position could skip an unwritten record.
		f.tracker.advance(records.at())
	}
	return context.Cause(ctx)
}

// finishInput sends the last partial batches at the end of the input. missing is the error for a truncated input, or
// nil. With SkipBad it counts as one bad line. Otherwise it is kept for distribute to return at the end, so that it
// does not cancel the records before it.
func (f *distributor) finishInput(ctx context.Context, missing error) error {
	if missing != nil && f.config.SkipBad {
		f.tracker.skip(missing)
		missing = nil
	}
	f.incomplete = missing
	return f.flush(ctx)
}

// add appends a record, which begins at a position of the input, to a worker's batch, and sends the batch when it is
// full. Each worker has a range of slots. So records with the same key are written in order and the last one wins, and
// a batch goes to few shards, in large log entries.
func (f *distributor) add(ctx context.Context, r record, at Position) error {
	w := int(slot.Of(r.key)) * len(f.queues) / katakv.SlotCount
	if len(f.filling[w]) == 0 {
		f.tracker.beginBatch(w, at) // until the batch is finished, a resumed load must not start after it
		f.filling[w] = make(batch, 0, f.config.Pipeline)
	}
	f.filling[w] = append(f.filling[w], r)
	f.bytes[w] += len(r.key) + len(r.value)
	for _, field := range r.fields {
		f.bytes[w] += len(field.name) + len(field.value)
	}
	if len(f.filling[w]) < f.config.Pipeline && f.bytes[w] < maxBatchBytes {
		return nil
	}
	return f.send(ctx, w)
}

// send queues the batch that is being filled for worker w, and starts an empty one. It blocks while that worker's queue
// is full, so that the input is not read faster than it is processed.
func (f *distributor) send(ctx context.Context, w int) error {
	select {
	case f.queues[w] <- f.filling[w]:
		f.filling[w], f.bytes[w] = nil, 0
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// flush sends all batches that are not full yet.
func (f *distributor) flush(ctx context.Context) error {
	for w := range f.filling {
		if len(f.filling[w]) > 0 {
			if err := f.send(ctx, w); err != nil {
				return err
			}
		}
	}
	return nil
}
