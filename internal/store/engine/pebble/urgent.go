package pebble

import "github.com/katakv/katakv/internal/store/engine"

// Urgent returns the engine for a goroutine that others wait for, such as a core. Its reads never yield: it reads one
// key after the other, and would wait behind all other readers at each of them.
//
// Pebble does not tell a file who reads it. So while an urgent read is under way, no read yields.
func (e *Engine) Urgent() engine.Engine { return urgent{e} }

type urgent struct{ *Engine }

func (u urgent) begin() { u.reads.urgent.Add(1) }
func (u urgent) end()   { u.reads.urgent.Add(-1) }

// Get implements engine.Reader.
func (u urgent) Get(key []byte) ([]byte, error) {
	u.begin()
	defer u.end()
	return u.Engine.Get(key)
}

// GetShared implements engine.Reader.
func (u urgent) GetShared(key []byte) ([]byte, error) {
	value, place := u.getCached(key)
	if value != nil {
		return value, nil
	}
	u.begin()
	defer u.end()
	return u.getUncached(key, place)
}

// Scan implements engine.Reader.
func (u urgent) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	u.begin()
	defer u.end()
	return u.Engine.Scan(span, visit)
}

// ScanSkipping implements engine.Skipper.
func (u urgent) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	u.begin()
	defer u.end()
	return u.Engine.ScanSkipping(span, visit, skip)
}

// ScanDown implements engine.Reader.
func (u urgent) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	u.begin()
	defer u.end()
	return u.Engine.ScanDown(span, visit)
}
