package pebble

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// Opening one of Pebble's iterators costs a few microseconds for each layer, and heavy writes leave dozens of those.
// New bounds keep the iterator's tables and blocks open.

// ShareScans implements engine.ScanSharer.
func (e *Engine) ShareScans(within engine.Span, use func(engine.ScanFunc)) error {
	return e.shareScans(within, use, func(it iterator, _ engine.Span) iterator { return it })
}

// ShareScans implements engine.ScanSharer.
func (l loadingReader) ShareScans(within engine.Span, use func(engine.ScanFunc)) error {
	defer l.engine.reads.ahead.spend(lookupCost)
	spans := l.engine.spans.Current()
	return l.engine.shareScans(within, use, func(it iterator, span engine.Span) iterator {
		return spans.NewRecorder(it, span)
	})
}

// ShareScans implements engine.ScanSharer. While reads wait for the disk, the scans use what warm-ups have loaded.
func (u urgent) ShareScans(within engine.Span, use func(engine.ScanFunc)) error {
	if u.WaitsForDisk() {
		use(u.Scan)
		return nil
	}
	defer u.end(u.begin())
	return u.Engine.ShareScans(within, use)
}

// shareScans runs the scans of use on one iterator of Pebble. wrap returns the iterator for one of them.
func (e *Engine) shareScans(
	within engine.Span, use func(engine.ScanFunc), wrap func(iterator, engine.Span) iterator,
) (err error) {
	if bytes.Compare(within.Start, within.End) >= 0 {
		use(e.Scan)
		return nil
	}
	view, shared, err := e.openInPebble(within)
	if err != nil {
		return err
	}
	defer closeScan(shared, &err)
	use(func(span engine.Span, visit func(key, value []byte) bool) error {
		if bytes.Compare(span.Start, span.End) >= 0 {
			return nil
		}
		part := bounds(span)
		shared.SetBounds(part.LowerBound, part.UpperBound)
		shared.ResetStats()
		return visitMerged(&view, span, wrap(borrowed{shared}, span), ascending, visit, nil, &e.writer.throttle.usage)
	})
	return nil
}

// borrowed is an iterator that a scan does not close.
type borrowed struct{ *pebble.Iterator }

func (borrowed) Close() error { return nil }
