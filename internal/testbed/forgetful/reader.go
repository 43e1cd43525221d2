package forgetful

import "github.com/katakv/katakv/internal/store/engine"

// Reader misses whenever Misses says so: before a read, and before each key of a scan.
type Reader struct {
	engine.Reader
	Misses func() bool
}

// Get implements [engine.Reader].
func (f Reader) Get(key []byte) ([]byte, error) {
	if f.Misses() {
		return nil, engine.ErrNotCached
	}
	return f.Reader.Get(key)
}

// GetShared implements [engine.Reader].
func (f Reader) GetShared(key []byte) ([]byte, error) {
	if f.Misses() {
		return nil, engine.ErrNotCached
	}
	return f.Reader.GetShared(key)
}

// Scan implements [engine.Reader].
func (f Reader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return f.scan(f.Reader.Scan, span, visit)
}

// ScanDown implements [engine.Reader].
func (f Reader) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return f.scan(f.Reader.ScanDown, span, visit)
}

func (f Reader) scan(
	scan func(engine.Span, func(key, value []byte) bool) error, span engine.Span, visit func(key, value []byte) bool,
) error {
	if f.Misses() {
		return engine.ErrNotCached
	}
	missed := false
	err := scan(span, func(key, value []byte) bool {
		missed = f.Misses()
		return !missed && visit(key, value)
	})
	if missed {
		return engine.ErrNotCached
	}
	return err
}
