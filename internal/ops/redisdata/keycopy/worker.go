package keycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

const (
	// Workers copy keys in parallel: some wait for the source and others for the target.
	Workers = 16
	// batchKeys is how many keys a worker writes at a time. More need less work for each key.
	batchKeys = 512
	// askedKeys is how many keys a worker asks the source for at a time, which may have to hold the replies.
	askedKeys = 64
	// batchBytes is about how many bytes of values a batch may have.
	batchBytes = 1 << 20
)

// worker copies the keys of a lane.
type worker struct {
	run     *run
	lane    *lane
	sources map[*master]*remote.Conn
	// largest estimates the size of the largest recent value, which limits the keys of a batch.
	largest int
	// lacksMemoryUsage is set once the source has refused MEMORY USAGE.
	lacksMemoryUsage bool
	warned           map[Key]bool // see warnOnce
}

// work is a worker's loop: it processes the entries of its lane, a partition of the key queue, in batches and in order.
// A batch is retried until it succeeds, so keys may be copied twice.
func (w *worker) work(ctx context.Context) error {
	w.sources = map[*master]*remote.Conn{}
	defer w.disconnect()
	for {
		batch, err := w.lane.take(ctx, w.batchLimit(batchKeys))
		if err != nil {
			return err
		}
		if err := w.run.retry(ctx, func() error { return w.process(ctx, batch) }); err != nil {
			return err
		}
		w.lane.done()
	}
}

func (w *worker) disconnect() {
	for m, conn := range w.sources {
		_ = conn.Close()
		delete(w.sources, m)
	}
}

// process copies or compares the keys of a batch. Transactions from the CDC feed and replayed keys take their own
// paths. The other keys are grouped by source master and database, so that each group can be pipelined. After an error
// it closes its connections to the source, which may be broken or have unread replies.
func (w *worker) process(ctx context.Context, batch []entry) (err error) {
	defer func() {
		if err != nil {
			w.disconnect()
		}
	}()
	if batch[0].task == taskWrite {
		return w.writeTogether(ctx, batch)
	}
	if batch, err = w.processReplayed(ctx, batch); err != nil {
		return err
	}
	type place struct {
		master   *master
		database int
	}
	places := map[place][]entry{}
	for _, e := range batch {
		at := place{w.run.masters.of(e.key.Name), e.key.Database}
		places[at] = append(places[at], e)
	}
	w.largest /= 2 // decays, so that batches grow again after large values
	for at, entries := range places {
		conn, err := w.connect(ctx, at.master, at.database)
		if err == nil {
			err = w.processPlace(ctx, conn, at.database, entries)
		}
		if remote.HasPrefix(err, "MOVED") {
			err = errors.Join(err, w.run.masters.refresh(ctx)) // the batch is tried again
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// processReplayed processes the entries of replayed keys, and returns the other entries of the batch. A replayed key is
// a large value whose changes are executed on the target as commands, instead of copying it again. Entries that the
// replay makes redundant are dropped. Its recheck is postponed until the cutover has blocked writes. If replay fails,
// the key is copied whole.
func (w *worker) processReplayed(ctx context.Context, batch []entry) ([]entry, error) {
	var left []entry
	changes := map[Key][]entry{}
	for _, e := range batch {
		switch {
		case e.change != nil:
			changes[e.key] = append(changes[e.key], e)
		case !w.lane.isReplayed(e.key):
			left = append(left, e)
		case e.task == taskRecheck && !w.run.closed.Load():
			w.run.queue.markDirty(e.key) // to be compared once writes are blocked
		case e.task <= taskExtra, e.task == taskCopy && w.lane.state(e.key).history != "":
			// A scan has found the key, but replay already keeps it current.
		case e.task == taskChanged && e.latest <= w.lane.state(e.key).read && w.lane.state(e.key).history != "":
			// The last full copy already includes this change.
		case e.task == taskRecheck:
			if err := w.quickCompare(ctx, e); err != nil {
				return nil, err
			}
		default:
			if err := w.readReplayed(ctx, e.key, e.task); err != nil {
				return nil, err
			}
		}
	}
	for key, entries := range changes {
		state := w.lane.state(key)
		if state == nil { // replay has ended since these changes were queued
			left = append(left, entry{key: key, task: taskChanged, number: entries[0].number})
			continue
		}
		err := w.executeOn(ctx, key, state, entries)
		if errors.Is(err, errReadAgain) {
			err = w.readReplayed(ctx, key, taskChanged)
		}
		if err != nil {
			return nil, err
		}
	}
	return left, nil
}

// connect returns the worker's connection to a source master, with a database selected. It dials on first use, and
// keeps the connection for later batches.
func (w *worker) connect(ctx context.Context, m *master, database int) (*remote.Conn, error) {
	conn := w.sources[m]
	if conn == nil {
		var err error
		if conn, err = dialReader(ctx, &m.Server, database); err != nil {
			return nil, err
		}
		w.sources[m] = conn
	}
	return conn, conn.Select(ctx, database)
}

// processPlace copies or compares keys that are in one database of one source master. It writes the values whenever
// about batchBytes have been read, to bound memory. Large keys that change, or may change before they are written, come
// last: they become replayed keys, whose changes are executed on the target; see readReplayed.
func (w *worker) processPlace(ctx context.Context, conn *remote.Conn, database int, entries []entry) error {
	entries, err := w.withoutPresent(ctx, conn, entries)
	if err != nil {
		return err
	}
	var some []read
	bytes := 0
	write := func() error {
		if len(some) == 0 {
			return nil
		}
		err := w.run.write(ctx, database, some)
		some, bytes = nil, 0
		return err
	}
	large, err := w.read(ctx, conn, entries, func(v read) error {
		some = append(some, v)
		if bytes += len(v.value.Payload); bytes >= batchBytes {
			return write()
		}
		return nil
	})
	if err == nil {
		err = write()
	}
	if err != nil {
		return err
	}
	return w.readLarge(ctx, large)
}

// read reads the values of entries from the source by pipelined DUMPs, and calls take with each. Keys that are too
// large for that, or have migrated to another master, are set apart and read individually. It returns the keys that
// should become replayed keys, without calling take: the caller must read those together with their replication offset,
// so that later commands on them can be executed on the target.
func (w *worker) read(
	ctx context.Context, conn *remote.Conn, entries []entry, take func(read) error,
) (large []Key, err error) {
	entries, apart, err := w.withoutLarge(ctx, conn, entries)
	if err != nil {
		return nil, err
	}
	for len(entries) > 0 {
		asked := entries[:min(len(entries), w.batchLimit(askedKeys))]
		entries = entries[len(asked):]
		for _, e := range asked {
			err = cmp.Or(err, w.run.reader.Send(conn, e.key.Name))
		}
		if err := cmp.Or(err, conn.Flush(ctx)); err != nil {
			return nil, err
		}
		var documents []read
		for _, e := range asked {
			v, err := w.run.reader.Receive(ctx, conn, e.key.Name)
			w.largest = max(w.largest, len(v.Payload))
			switch {
			case remote.HasPrefix(err, "ASK"):
				apart, err = append(apart, sized{e, 0}), nil
			case remote.IsRefusal(err) && w.run.config.Source.Nodes != nil: // too large for DUMP
				apart, err = append(apart, sized{e, hugeBytes}), nil
			case err != nil:
			case w.run.mustReplay(e.task, v):
				w.lane.setReplayed(e.key, true).bytes = len(v.Payload)
				large = append(large, e.key)
			case v.NeedsText():
				documents = append(documents, read{entry: e, value: v})
			default:
				err = take(read{entry: e, value: v})
			}
			if err != nil {
				return nil, err
			}
		}
		changed, err := readTexts(ctx, conn, documents, take)
		if err != nil {
			return nil, err
		}
		apart = append(apart, changed...)
	}
	for _, e := range apart {
		if w.run.executesChanges() && e.task >= taskCopy {
			w.lane.setReplayed(e.key, true).bytes = e.bytes
			large = append(large, e.key)
		} else if err := w.readApart(ctx, e, take); err != nil {
			return nil, err
		}
	}
	return large, nil
}

// sized is an entry with the estimated size of its key.
type sized struct {
	entry
	bytes int
}

// withoutLarge separates the keys whose DUMP would block the source for too long, and those that have migrated to
// another master, whose size is not known yet.
func (w *worker) withoutLarge(
	ctx context.Context, conn *remote.Conn, entries []entry,
) (small []entry, apart []sized, err error) {
	if w.run.config.Source.Nodes != nil || len(entries) == 0 {
		return entries, nil, nil
	}
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = e.key.Name
	}
	sizes, err := w.sizes(ctx, conn, false, keys...)
	if err != nil {
		return nil, nil, err
	}
	for i, size := range sizes {
		switch {
		case size.Value.Int >= pagedBytes, remote.HasPrefix(size.Err, "ASK"):
			apart = append(apart, sized{entries[i], int(size.Value.Int)})
		case size.Err != nil:
			return nil, nil, fmt.Errorf("read the size of key %.60q of the source: %w", keys[i], size.Err)
		default:
			small = append(small, entries[i])
		}
	}
	return small, apart, nil
}

// readApart reads one source key that is too large for a pipelined DUMP or has migrated, and calls take with its value.
// It holds the semaphore for huge values until take returns, to bound memory.
func (w *worker) readApart(ctx context.Context, e sized, take func(read) error) error {
	leave, err := w.run.huge.enter(ctx, e.bytes)
	if err != nil {
		return err
	}
	defer leave()
	v, _, err := w.readExactly(ctx, e.key, false)
	if err != nil {
		return err
	}
	return take(read{entry: e.entry, value: v})
}

// readLarge copies large keys one at a time, each with its replication offset, so that their later changes are replayed
// on the target as commands.
func (w *worker) readLarge(ctx context.Context, keys []Key) error {
	for _, key := range keys {
		if err := w.readReplayed(ctx, key, taskChanged); err != nil {
			return err
		}
	}
	return nil
}

// batchLimit returns how many keys to work on at a time, at most n: fewer while values are large.
func (w *worker) batchLimit(n int) int { return max(1, min(n, batchBytes/max(w.largest, 1))) }

// withoutPresent filters the entries from a scan of the target's keys (taskDelete, taskExtra), which only look for keys
// that the source lacks. It drops those that EXISTS finds at the source, which saves reading their values. All other
// entries stay.
func (w *worker) withoutPresent(ctx context.Context, conn *remote.Conn, entries []entry) (left []entry, err error) {
	var keys []string
	for _, e := range entries {
		if e.task <= taskExtra {
			keys = append(keys, e.key.Name)
		}
	}
	if len(keys) == 0 {
		return entries, nil
	}
	results, err := conn.Pipeline(ctx, false, remote.ForEach(keys, "EXISTS")...)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var exists remote.Result
		if e.task <= taskExtra {
			exists, results = results[0], results[1:]
		}
		if exists.Err != nil && !remote.HasPrefix(exists.Err, "ASK") { // a migrated key is read at its new master
			return nil, exists.Err
		}
		if exists.Value.Int == 0 {
			left = append(left, e)
		}
	}
	return left, nil
}
