package pebble

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
)

// stagingName is the subdirectory of the engine's directory for tables that Pebble does not have yet.
const stagingName = "staging"

// clearStaging empties the staging directory. Open calls it while Pebble holds the lock on the directory.
func (e *Engine) clearStaging() error {
	if err := e.fs.RemoveAll(e.staging); err != nil {
		return err
	}
	return e.fs.MkdirAll(e.staging, 0o755)
}

// stagedTables are sorted tables that are written one after the other, and then added to Pebble together. They must not
// overlap.
type stagedTables struct {
	engine    *Engine
	throttled bool // writing pauses for other goroutines

	names []string
	open  *sstable.Writer // of the last name, or nil
	bytes int             // of the keys and values in the open table
}

// create opens the next table file (sstable) in the staging directory, to be ingested into Pebble later. The file has
// the format and filters of Pebble's own tables.
func (s *stagedTables) create() error {
	e := s.engine
	name := e.fs.PathJoin(e.staging, fmt.Sprintf("%06d.sst", e.lastStaged.Add(1)))
	file, err := e.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create %s: %w", name, err)
	}
	const level = 0 // it selects block sizes and compression, which are the same for all tables here
	options := e.options.MakeWriterOptions(level, e.db.TableFormat())
	// The filter of level 0 throttles the writer, and is twice as large. A snapshot is waited for, and usually goes to
	// the last level.
	if !s.throttled {
		options.FilterPolicy = tablemap.NewFilterPolicy()
	}
	// Write back in steps, as Pebble does for its own tables, so that the final sync has little left to do.
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: e.options.BytesPerSync})
	s.names, s.bytes = append(s.names, name), 0
	s.open = sstable.NewWriter(objstorageprovider.NewFileWritable(file), options)
	return nil
}

// set adds a record to the open table. Keys must ascend.
func (s *stagedTables) set(key, value []byte) error {
	s.bytes += len(key) + len(value)
	return s.withName(s.open.Set(key, value))
}

// delete is set for the deletion of a key.
func (s *stagedTables) delete(key []byte) error {
	s.bytes += len(key)
	return s.withName(s.open.Delete(key))
}

// deleteRange makes the open table delete a range in older tables.
func (s *stagedTables) deleteRange(start, end []byte) error {
	return s.withName(s.open.DeleteRange(start, end))
}

// finish syncs and closes the open table, if there is one.
func (s *stagedTables) finish() error {
	w := s.open
	if w == nil {
		return nil
	}
	s.open = nil
	return s.withName(w.Close())
}

// withName adds the name of the last table to an error.
func (s *stagedTables) withName(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("write %s: %w", s.names[len(s.names)-1], err)
}

// ingest adds the finished table files to Pebble in one atomic step, which is durable on return. The caller
// tells the table map, which reads Pebble's files directly and would otherwise return old values.
func (s *stagedTables) ingest() error {
	if len(s.names) == 0 {
		return nil
	}
	e := s.engine
	err := e.db.Ingest(context.Background(), s.names)
	if err != nil {
		return fmt.Errorf("ingest %d tables: %w", len(s.names), err)
	}
	s.names = nil // Pebble has removed the staged files
	return e.removeObsolete()
}

// remove deletes the staged files that were not ingested. It ignores errors, because the next Open empties the
// staging directory.
func (s *stagedTables) remove() {
	_ = s.finish() // the file is removed below
	for _, name := range s.names {
		_ = s.engine.fs.Remove(name)
	}
	s.names = nil
}
