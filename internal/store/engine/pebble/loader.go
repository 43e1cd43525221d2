package pebble

import (
	"bytes"
	"errors"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/pebble/spancache"
)

var _ engine.Loader = (*Engine)(nil)

// Cached implements engine.Loader. It reads the cache of values, the memtables, the cache of spans and the filters.
func (e *Engine) Cached() engine.Reader { return cachedReader{e} }

// Loading implements engine.Loader.
func (e *Engine) Loading() engine.Reader { return loadingReader{e} }

// cachedReader and loadingReader have the engine's methods for derived data, which is always in memory.
type (
	cachedReader  struct{ engine *Engine }
	loadingReader struct{ engine *Engine }
)

// Get implements engine.Reader.
func (c cachedReader) Get(key []byte) ([]byte, error) {
	c.engine.writer.throttle.usage.countRead()
	value, err := c.engine.getWithoutDisk(key)
	if err != nil {
		return nil, err
	}
	return append([]byte{}, value...), nil
}

// GetShared implements engine.Reader.
func (c cachedReader) GetShared(key []byte) ([]byte, error) {
	value, place := c.engine.getCached(key)
	if value != nil {
		return value, nil
	}
	value, err := c.engine.getWithoutDisk(key)
	if err != nil {
		return nil, err
	}
	return c.engine.values.Add(place, key, value), nil
}

// Scan implements engine.Reader.
func (c cachedReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return c.scan(span, ascending, visit, nil)
}

// ScanSkipping implements engine.Skipper.
func (c cachedReader) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	return c.scan(span, ascending, visit, skip)
}

// ScanDown implements engine.Reader.
func (c cachedReader) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return c.scan(span, descending, visit, nil)
}

func (c cachedReader) scan(
	span engine.Span, dir *direction, visit func(key, value []byte) bool, skip engine.Skip,
) error {
	if bytes.Compare(span.Start, span.End) >= 0 {
		return nil
	}
	var spans *spancache.Spans
	view := c.engine.memtables.ViewOf(span, func() { spans = c.engine.spans.Current() })
	return visitMerged(&view, span, spans.NewIterator(span), dir, visit, skip, &c.engine.writer.throttle.usage)
}

// Derived implements engine.Keeper.
func (c cachedReader) Derived(key []byte) []byte { return c.engine.Derived(key) }

// KeepDerived implements engine.Keeper.
func (c cachedReader) KeepDerived(key, data []byte) { c.engine.KeepDerived(key, data) }

// getInMemory looks for a key in the memtables and in the cache of spans. The caller must not change the value.
func (e *Engine) getInMemory(key []byte) ([]byte, memtable.State) {
	value, state := e.memtables.Get(key)
	if state != memtable.Unknown {
		return value, state
	}
	value, present, known := e.spans.Current().Get(key)
	switch {
	case present:
		return value, memtable.Present
	case known:
		return nil, memtable.Deleted
	}
	return nil, memtable.Unknown
}

// getWithoutDisk is getInMemory, and also asks the filters. It fails with engine.ErrNotCached if they cannot tell.
func (e *Engine) getWithoutDisk(key []byte) ([]byte, error) {
	value, state := e.getInMemory(key)
	if state != memtable.Unknown {
		return result(value, state)
	}
	if e.tables.Lacks(key) {
		e.writer.throttle.usage.mapReads.Add(1)
		return nil, engine.ErrNotFound
	}
	return nil, engine.ErrNotCached
}

// Get implements engine.Reader.
func (l loadingReader) Get(key []byte) ([]byte, error) {
	return l.get(key, func([]byte) bool { return false })
}

// GetShared implements engine.Reader.
func (l loadingReader) GetShared(key []byte) ([]byte, error) {
	values := l.engine.values
	value, place := values.Peek(key)
	if value != nil {
		return value, nil
	}
	return l.get(key, func(value []byte) bool { return values.AddAhead(place, key, value) })
}

// get returns a copy of the value of a key. What it reads from the disk goes to the cache of spans, unless cache takes
// it.
func (l loadingReader) get(key []byte, cache func(value []byte) (taken bool)) ([]byte, error) {
	e := l.engine
	spans := e.spans.Current()
	value, state := e.getInMemory(key)
	if state != memtable.Unknown {
		return result(append([]byte{}, value...), state)
	}
	defer e.reads.ahead.spend(lookupCost)
	value, err := e.getFromTables(key, func(value []byte) []byte { return append([]byte{}, value...) })
	switch {
	case errors.Is(err, engine.ErrNotFound):
		spans.AddAbsent(key)
	case err == nil && !cache(value):
		spans.AddPresent(key, value)
	}
	return value, err
}

// Scan implements engine.Reader.
func (l loadingReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return l.scan(span, ascending, visit, nil)
}

// ScanSkipping implements engine.Skipper.
func (l loadingReader) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	return l.scan(span, ascending, visit, skip)
}

// ScanDown implements engine.Reader.
func (l loadingReader) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return l.scan(span, descending, visit, nil)
}

func (l loadingReader) scan(
	span engine.Span, dir *direction, visit func(key, value []byte) bool, skip engine.Skip,
) error {
	if bytes.Compare(span.Start, span.End) >= 0 {
		return nil
	}
	e := l.engine
	defer e.reads.ahead.spend(lookupCost)
	spans := e.spans.Current()
	view, iter, err := e.openScan(span)
	if err != nil {
		return err
	}
	err = visitMerged(&view, span, spans.NewRecorder(iter, span), dir, visit, skip, &e.writer.throttle.usage)
	return e.confirm(span, err)
}

// Derived implements engine.Keeper.
func (l loadingReader) Derived(key []byte) []byte { return l.engine.Derived(key) }

// KeepDerived implements engine.Keeper.
func (l loadingReader) KeepDerived(key, data []byte) { l.engine.KeepDerived(key, data) }
