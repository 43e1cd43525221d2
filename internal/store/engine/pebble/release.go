package pebble

// ShrinkCaches frees memory that the value cache holds without using it. A node calls it periodically.
func (e *Engine) ShrinkCaches() { e.values.Shrink() }

// EmptyCaches frees the memory of the memtables, by flushing them, and of the value and block caches. An idle node
// calls it to return memory to the operating system.
func (e *Engine) EmptyCaches() error {
	if err := e.Flush(); err != nil {
		return err
	}
	e.values.Clear()
	blocks := e.options.Cache
	release := blocks.Reserve(int(blocks.MaxSize())) // reserving the whole capacity evicts every block
	release()
	return nil
}
