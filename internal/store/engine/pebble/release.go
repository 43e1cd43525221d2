package pebble

// EmptyCaches frees the memory of the memtables, by flushing them, and of the caches.
func (e *Engine) EmptyCaches() error {
	if err := e.Flush(); err != nil {
		return err
	}
	e.values.Clear()
	blocks := e.options.Cache
	release := blocks.Reserve(int(blocks.MaxSize())) // evicts every block
	release()
	return nil
}
