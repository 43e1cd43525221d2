package pebble

import (
	"errors"

	"github.com/katakv/katakv/internal/store/engine"
)

// Urgent returns the engine for a latency-critical goroutine, such as a core. Its reads never yield the CPU while
// they wait for the disk: such a goroutine reads one key after the other, and would queue behind all other readers
// for each key.
//
// A file cannot tell which goroutine reads it through Pebble. So while an urgent read is under way, no read yields.
func (e *Engine) Urgent() engine.Engine { return urgent{e} }

type urgent struct{ *Engine }

// begin returns the argument for end.
func (u urgent) begin() (waits int64) {
	u.reads.urgent.Add(1)
	return u.reads.waits.Load()
}

// end counts the read if any read has waited for the disk meanwhile, which may have been another goroutine's.
func (u urgent) end(waitsBefore int64) {
	u.reads.urgent.Add(-1)
	if u.reads.waits.Load() != waitsBefore {
		u.reads.urgentWaits.Add(1)
	}
}

// Get implements engine.Reader.
func (u urgent) Get(key []byte) ([]byte, error) {
	if u.WaitsForDisk() {
		value, err := u.Cached().Get(key)
		if !errors.Is(err, engine.ErrNotCached) {
			return value, err
		}
	}
	defer u.end(u.begin())
	return u.Engine.Get(key)
}

// GetShared implements engine.Reader for a goroutine whose disk reads must not yield the CPU, such as a core. Only a
// cache miss is marked as urgent: a hit reads no file, and the mark keeps all other reads from yielding too.
func (u urgent) GetShared(key []byte) ([]byte, error) {
	value, place := u.getCached(key)
	if value != nil {
		return value, nil
	}
	// The lookup of a new key reads no file either, and must not be counted because another goroutine waits.
	if u.WaitsForDisk() {
		_, err := u.getWithoutDisk(key)
		if errors.Is(err, engine.ErrNotFound) {
			return nil, err
		}
	}
	defer u.end(u.begin())
	return u.getUncached(key, place)
}

// AppendValue implements engine.Appender. It also finds what [Engine.Loading] has left in the cache of values.
func (u urgent) AppendValue(dst, key []byte) ([]byte, error) {
	if u.WaitsForDisk() {
		value, _ := u.values.Peek(key)
		if value != nil {
			return append(dst, value...), nil
		}
	}
	return u.Engine.AppendValue(dst, key)
}

// Scan implements engine.Reader. It takes as many keys as it can from what [Engine.Loading] has read. The rest may show
// later commits, so only the goroutine that commits the span's keys may call it.
func (u urgent) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	if u.WaitsForDisk() {
		var err error
		span, err = u.scanCached(span, visit)
		if !errors.Is(err, engine.ErrNotCached) {
			return err
		}
	}
	defer u.end(u.begin())
	return u.Engine.Scan(span, visit)
}

// scanCached is a scan of [Engine.Cached]. After a miss it returns what is left of the span.
func (u urgent) scanCached(span engine.Span, visit func(key, value []byte) bool) (rest engine.Span, err error) {
	var next []byte
	err = u.Cached().Scan(span, func(key, value []byte) bool {
		next = append(append(next[:0], key...), 0)
		return visit(key, value)
	})
	if next != nil {
		span.Start = next
	}
	return span, err
}

// ScanSkipping implements engine.Skipper.
func (u urgent) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	defer u.end(u.begin())
	return u.Engine.ScanSkipping(span, visit, skip)
}

// ScanDown implements engine.Reader.
func (u urgent) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	defer u.end(u.begin())
	return u.Engine.ScanDown(span, visit)
}
