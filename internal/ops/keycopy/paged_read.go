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
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/paging"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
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

// readExactly reads a key, and the position in the master's changes at which it had that value. If replaces is set, the
// caller will write the value, so queued changes that it includes may be dropped.
func (w *worker) readExactly(ctx context.Context, key Key, replaces bool) (v dump.Value, at followed, err error) {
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

// readBySize reads a key by DUMP or in pages. DUMP does not block a KataKV cluster, so pages are read from one only if
// it refuses the DUMP as too large.
func (w *worker) readBySize(ctx context.Context, c *keyConn, replaces bool) (v dump.Value, at followed, err error) {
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

// warnOnce tells the user about a key, unless that has happened before.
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

// readPages makes one attempt to read a large key.
func (w *worker) readPages(ctx context.Context, c *keyConn, replaces bool) (dump.Value, followed, error) {
	first, err := c.observe(ctx)
	if err != nil {
		return dump.Value{}, followed{}, err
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
		if c.master.Nodes == nil { // a replicated change that cannot be applied has no offset to tell its age by
			err = p.reach(ctx, first.offset)
			p.changes.forget()
		}
	case p.kind == "list":
		changed, err = c.watch(ctx)
	}
	if err != nil {
		return dump.Value{}, followed{}, err
	}
	v, at, err := p.collect(ctx, changed)
	if err == nil && paging.NeedsDump(p.collector) {
		return w.withIdempotencyIDs(ctx, c, v, at)
	}
	return v, at, err
}

// withIdempotencyIDs replaces a stream that was read in pages by its DUMP, unless that is too large.
func (w *worker) withIdempotencyIDs(
	ctx context.Context, c *keyConn, paged dump.Value, at followed,
) (dump.Value, followed, error) {
	if c.bytes <= maxDumpBytes {
		if v, at, err := c.dump(ctx); !remote.IsRefusal(err) {
			return v, at, err
		}
	}
	w.warnOnce(c.key, "is too large for DUMP, so its current idempotency ids are not copied: "+
		"let its IDMP-DURATION pass before the cutover")
	return paged, at, nil
}

// readUndivided reads a large key that has no pages. A string that no cluster takes is refused without being read.
func (c *keyConn) readUndivided(ctx context.Context, kind string) (dump.Value, followed, error) {
	if kind == "string" {
		o, err := c.observe(ctx, []any{"STRLEN", c.key.Name})
		if err != nil {
			return dump.Value{}, followed{}, err
		}
		if length := o.results[0].Value.Int; length > katakv.MaxValueBytes {
			refusal := katakv.Errorf(katakv.CodeTooLarge, "the string has %d MiB; max-value-bytes is at most %d MiB",
				length>>20, katakv.MaxValueBytes>>20)
			return dump.Value{Refusal: refusal}, followed{}, nil
		}
	}
	return c.dump(ctx)
}

// collect reads all pages. changed reports whether the result must be rejected.
func (p *pagedRead) collect(ctx context.Context, changed func() (bool, error)) (dump.Value, followed, error) {
	for n, complete := paging.FirstPageElements, false; !complete; {
		o, err := p.observe(ctx, p.collector.Next(n)...)
		if remote.IsRefusal(cmp.Or(err, remote.FirstError(o.results))) && n > 1 {
			n = 1 // the elements are larger than those before
			continue
		}
		if err != nil {
			return dump.Value{}, followed{}, err
		}
		if o.kind == "none" {
			v, at := p.valueAt(&o, nil)
			return v, at, nil
		}
		var bytes int
		if bytes, complete, err = p.add(ctx, &o); err != nil {
			return dump.Value{}, followed{}, err
		}
		if bytes < dump.PageBytes/2 {
			n = min(2*n, dump.PageElements)
		} else if bytes > 2*dump.PageBytes {
			n = max(n/2, 1)
		}
	}
	spoiled, err := changed()
	if err != nil {
		return dump.Value{}, followed{}, err
	}
	collection := p.collector.Value()
	if spoiled || len(collection.Elements) == 0 && collection.Stream == nil {
		return dump.Value{}, followed{}, paging.ErrChanged
	}
	v, at := p.valueAt(&p.last, dump.Encode(collection))
	return v, at, nil
}

// add applies the changes up to a page, and then adds the page. It returns the size of the page.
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

// catchUp applies the changes between the previous page and another one.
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
			// executableNames only change the key's expiry, which is read with every page.
			if c.history != o.history || !executableNames[name] && !p.collector.Apply(name, args[2:]) {
				return paging.ErrChanged
			}
		}
	}
	return nil
}

// reach waits until the master's changes up to an offset have arrived.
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
