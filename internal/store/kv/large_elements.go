package kv

import "github.com/katakv/katakv/internal/store/kv/layout"

// mayLoad reports whether the command has the memory to load the subkeys of a record, and otherwise defers it.
func (c *elements) mayLoad(r *layout.Record) bool {
	large := c.read.shard.Memory.Large
	if !large.IsUsed() {
		return true
	}
	return large.Admit(layout.AppendSubkeyPrefix(nil, c.read.database, c.slot, r.Creation), c.read.meter.mayLoad)
}

// mayLoad reports whether the request has memory for n bytes that the engine holds during one read, and defers it if
// not. Unlike [meter.fits] it refuses nothing for good.
func (m *meter) mayLoad(n int) bool {
	total := min(m.heldBefore+m.held+n, m.mostHeld)
	isShort := m.refusal == nil && m.granted > 0 && total > m.granted
	if isShort && !m.borrow(total) {
		m.deferRead()
	}
	return m.refusal == nil
}
