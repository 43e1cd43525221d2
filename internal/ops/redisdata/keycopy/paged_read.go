package keycopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/paging"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// pagedBytes is the size from which a collection is read in pages. Its DUMP would take some tens of milliseconds.
	pagedBytes = 4 << 20
	// maxDumpBytes is the largest collection that is read by DUMP if pagingAttempts reads in pages were spoiled by
	// changes. A larger one would block the source for seconds, and its reply could exceed the client's limit.
	maxDumpBytes   = 256 << 20
	pagingAttempts = 3
	// changesTimeout is how long a paged read waits for the changes up to a page.
	changesTimeout = 10 * time.Second
)

// readExactly reads the whole value of a source key, and the position in the master's changes at which it had that
// value. If replaces is set, the caller will write the value to the target, so queued changes that the value includes
// may be dropped.
func (w *worker) readExactly(ctx context.Context, key Key, replaces bool) (v dump.Value, at replayState, err error) {
	c, err := w.locate(ctx, key)
	if err == nil {
		v, at, err = w.readBySize(ctx, c, replaces)
		c.release()
	}
	if err != nil {
		err = fmt.Errorf("read key %.60q of the source: %w", key.Name, err)
	}
	return v, at, err
}

// readBySize reads a source key by one DUMP if it is small, and otherwise in pages, since a large DUMP blocks Redis. If
// concurrent writes invalidate all pagingAttempts, or the server rejects the paging commands, it falls back to DUMP
// with a warning. A changing key above maxDumpBytes fails instead, and is retried.
//
// DUMP does not block a KataKV source, so pages are read from one only if it rejects the DUMP as too large.
func (w *worker) readBySize(ctx context.Context, c *keyConn, replaces bool) (v dump.Value, at replayState, err error) {
	if c.bytes < pagedBytes {
		if v, at, err = c.dump(ctx); c.master.Nodes == nil || !remote.IsRefusal(err) {
			return v, at, err
		}
	}
	for range pagingAttempts {
		if v, at, err = w.readPages(ctx, c, replaces); !errors.Is(err, paging.ErrChanged) {
			break
		}
	}
	switch changes := errors.Is(err, paging.ErrChanged); {
	case changes && (c.master.Nodes != nil || c.bytes > maxDumpBytes):
		w.warnOnce(c.key, fmt.Sprintf("is too large for DUMP, and %v: pause its writers until it is copied", err))
	case changes, remote.IsRefusal(err) && c.master.Nodes == nil: // Redis 5.0 has no XINFO STREAM FULL
		w.warnOnce(c.key, fmt.Sprintf("is read by DUMP, which blocks the source meanwhile: %v", err))
		return c.dump(ctx)
	}
	return v, at, err
}

// warnOnce reports a warning about a key to the user. Each worker warns once for a key, and about at most maxDescribed
// keys, because failed reads are retried again and again.
func (w *worker) warnOnce(key Key, text string) {
	if w.warned == nil {
		w.warned = map[Key]bool{}
	}
	if !w.warned[key] && len(w.warned) < maxDescribed {
		w.warned[key] = true
		w.run.config.OnNote(fmt.Sprintf("key %.60q in database %d %s", key.Name, key.Database, text))
	}
}

// pagedRead is one attempt to read a collection in pages.
type pagedRead struct {
	*keyConn
	collector paging.Collector
	kind      string
	changes   *recording // nil if changes are not applied
	last      observation
}

// readPages makes one attempt to read a large source collection in pages, and returns its value and position. If the
// source's changes have offsets, they are recorded and applied between the pages, which gives the exact value at the
// last page. Otherwise a list, whose indexes shift, is watched and must not change. It returns [paging.ErrChanged] if a
// concurrent write invalidates the read. See readExactly for replaces.
func (w *worker) readPages(ctx context.Context, c *keyConn, replaces bool) (dump.Value, replayState, error) {
	first, err := c.observe(ctx)
	if err != nil {
		return dump.Value{}, replayState{}, err
	}
	c.positioned = c.positioned && first.history != ""
	p := &pagedRead{keyConn: c, kind: first.kind}
	// A stream can be read without its changes, which the feed of an older KataKV cluster lacks.
	tracked := c.positioned && (c.master.Nodes == nil || p.kind != "stream")
	options := paging.Options{Tracked: tracked}
	if p.kind == "hash" {
		var probe []remote.Result
		probe, err = c.conn.Pipeline(ctx, c.asking, []any{"HPEXPIRETIME", c.key.Name, "FIELDS", 1, ""})
		options.FieldExpiry = !remote.HasPrefix(remote.FirstError(probe), "ERR") // otherwise the command is unknown
	}
	if p.collector = paging.New(p.kind, c.key.Name, options); p.collector == nil {
		return c.readUndivided(ctx, p.kind)
	}
	changed := func() (bool, error) { return false, nil }
	switch {
	case err != nil:
	case tracked:
		p.changes = w.run.queue.record(c.key, replaces)
		defer p.changes.stop()
		// A Redis change that cannot be replayed is recorded without an offset, and would invalidate the read even if
		// it preceded the first page. So wait for the earlier changes, and discard them.
		if c.master.Nodes == nil {
			err = p.reach(ctx, first.offset)
			p.changes.forget()
		}
	case p.kind == "list":
		changed, err = c.watch(ctx)
	}
	if err != nil {
		return dump.Value{}, replayState{}, err
	}
	v, at, err := p.collect(ctx, changed)
	if err == nil && paging.NeedsDump(p.collector) {
		return w.withIdempotencyIDs(ctx, c, v, at)
	}
	return v, at, err
}

// withIdempotencyIDs reads a stream again by DUMP after it was read in pages, because only DUMP returns its idempotency
// ids. If the stream is too large for DUMP, it warns and returns the paged value, without those ids.
func (w *worker) withIdempotencyIDs(
	ctx context.Context, c *keyConn, paged dump.Value, at replayState,
) (dump.Value, replayState, error) {
	if c.bytes <= maxDumpBytes {
		if v, at, err := c.dump(ctx); !remote.IsRefusal(err) {
			return v, at, err
		}
	}
	w.warnOnce(c.key, "is too large for DUMP, so its current idempotency ids are not copied: "+
		"let its IDMP-DURATION pass before the cutover")
	return paged, at, nil
}

// readUndivided reads a large key whose type cannot be read in pages, by DUMP. A string above the highest possible
// limit for a value is returned as a refusal without being read, which spares the source a useless DUMP.
func (c *keyConn) readUndivided(ctx context.Context, kind string) (dump.Value, replayState, error) {
	if kind == "string" {
		o, err := c.observe(ctx, []any{"STRLEN", c.key.Name})
		if err != nil {
			return dump.Value{}, replayState{}, err
		}
		if length := o.results[0].Value.Int; length > katakv.MaxValueBytes {
			refusal := katakv.Errorf(katakv.CodeTooLarge, "the string has %d MiB; max-value-bytes is at most %d MiB",
				length>>20, katakv.MaxValueBytes>>20)
			return dump.Value{Refusal: refusal}, replayState{}, nil
		}
	}
	return c.dump(ctx)
}

// collect reads all pages of a source collection, and returns the assembled value with the position of the last page.
// It adapts the elements per page so that a page has about [dump.PageBytes]. It returns [paging.ErrChanged] if changed
// reports a concurrent write, or if a collection that exists came out empty.
func (p *pagedRead) collect(ctx context.Context, changed func() (bool, error)) (dump.Value, replayState, error) {
	for n, complete := paging.FirstPageElements, false; !complete; {
		o, err := p.observe(ctx, p.collector.Next(n)...)
		if remote.IsRefusal(cmp.Or(err, remote.FirstError(o.results))) && n > 1 {
			n = 1 // the reply may have been too large: retry with the smallest page
			continue
		}
		if err != nil {
			return dump.Value{}, replayState{}, err
		}
		if o.kind == "none" { // the key was deleted meanwhile
			v, at := p.valueAt(&o, nil)
			return v, at, nil
		}
		var bytes int
		if bytes, complete, err = p.add(ctx, &o); err != nil {
			return dump.Value{}, replayState{}, err
		}
		if bytes < dump.PageBytes/2 {
			n = min(2*n, dump.PageElements)
		} else if bytes > 2*dump.PageBytes {
			n = max(n/2, 1)
		}
	}
	spoiled, err := changed()
	if err != nil {
		return dump.Value{}, replayState{}, err
	}
	collection := p.collector.Value()
	if spoiled || len(collection.Elements) == 0 && collection.Stream == nil && collection.Filter == nil {
		return dump.Value{}, replayState{}, paging.ErrChanged
	}
	v, at := p.valueAt(&p.last, dump.Encode(collection))
	return v, at, nil
}

// add merges one page into the collection that is being assembled. It first applies the source's changes since the
// previous page, so that all elements reflect the same offset. It returns the page's size in bytes, and whether the
// collection is complete.
func (p *pagedRead) add(ctx context.Context, o *observation) (bytes int, complete bool, err error) {
	if o.kind != p.kind {
		return 0, false, paging.ErrChanged
	}
	if err := remote.FirstError(o.results); err != nil {
		return 0, false, err
	}
	if p.changes != nil && p.last.kind != "" {
		if err := p.catchUp(ctx, o); err != nil {
			return 0, false, err
		}
	}
	p.last = *o
	replies := make([]client.Value, len(o.results))
	for i := range replies {
		replies[i] = o.results[i].Value
		bytes += replySize(&replies[i])
	}
	complete, err = p.collector.Take(replies)
	return bytes, complete, err
}

// catchUp applies the source's commands between the previous page and page o to the partly read collection, after
// waiting for them to arrive. It returns [paging.ErrChanged] if one cannot be applied, or if the replication id has
// changed, which makes the offsets incomparable.
func (p *pagedRead) catchUp(ctx context.Context, o *observation) error {
	if o.history != p.last.history {
		return paging.ErrChanged
	}
	if o.offset == p.last.offset {
		return nil
	}
	if err := p.reach(ctx, o.offset); err != nil {
		return err
	}
	changes, ok := p.changes.take(p.last.offset, o.offset)
	if !ok {
		return paging.ErrChanged
	}
	for _, c := range changes {
		for _, args := range c.commands {
			name := string(bytes.ToLower(args[0]))
			spec, known := command.Lookup(args[0])
			onlyExpiry := known && spec.Flags.Has(command.SpecReplicatesExpiry) // the expiry is read with every page
			if c.history != o.history || !onlyExpiry && !p.collector.Apply(name, args[2:]) {
				return paging.ErrChanged
			}
		}
	}
	return nil
}

// reach waits until the master's changes up to an offset have arrived. If they do not within changesTimeout, it returns
// [paging.ErrChanged], so that the paged read starts over instead of hanging.
func (p *pagedRead) reach(ctx context.Context, offset int64) error {
	limited, cancel := context.WithTimeout(ctx, changesTimeout)
	defer cancel()
	if reached, _ := p.master.changes.reach(limited, offset); reached {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return paging.ErrChanged
}

func replySize(reply *client.Value) int {
	size := len(reply.Bytes)
	for i := range reply.Elems {
		size += replySize(&reply.Elems[i])
	}
	return size
}
