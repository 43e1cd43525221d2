package pebble

// ShrinkCaches frees memory that the value cache holds without using it. A node calls it periodically, so it
// also ends [Engine.WaitsForDisk] if no read has waited since the last call.
func (e *Engine) ShrinkCaches() {
	e.values.Shrink()
	e.reads.ahead.spend(maxAheadCredit - waitCredit)
}

// EmptyCaches frees the memory of the memtables, by flushing them, and of the value and block caches. An idle node
// calls it to return memory to the operating system.
func (e *Engine) EmptyCaches() error {
	if err := e.Flush(); err != nil {
		return err
	}
	e.values.Clear()
	e.spans.Reset()
	blocks := e.options.Cache
	release := blocks.Reserve(int(blocks.MaxSize())) // reserving the whole capacity evicts every block
	release()
	return nil
}

// YieldCaches gives most of the cache of values to others, or with false takes it back.
func (e *Engine) YieldCaches(yields bool) { e.values.Yield(yields) }
