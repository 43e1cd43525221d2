// Package memtable holds recent commits in memory, in front of an engine on disk: the underlying engine.
//
// Commits go into the newest of a few tables. A full table is sealed, a new one takes the next commits, and the sealed
// table is written to the underlying engine in one step: the newest record of each key, in key order. So the
// underlying engine always holds a prefix of the commits.
//
//	commits ──> table | sealed tables ──WriteOldest──> underlying engine
//	               \        |        /
//	reads  <───────── the newest record of a key
//
// A table is partitioned by the first two bytes of the key: the kind of the record and the upper half of its slot. Each
// partition has a B-tree, as small trees are searched faster than one large tree, and a hash table for reads and writes
// of single keys. Most writes replace the value of a key that the table holds, in place, unless a view shows the old
// value. New keys are inserted into the tree only when a scan or a view needs the order: inserting them sorted
// costs less than half, and a table that nobody has scanned is written without its trees.
//
// A commit of very many records does not enter a table. Its batch is sorted, and becomes a sealed table of its own: a
// [Run].
//
// The deletion of a range removes the table's own records there and hides the range in older tables and in the
// underlying engine.
//
// In queues, and where scores change, deletions pile up and every scan would walk through them. So a [Cursor] records
// the deleted keys that it skips. [Cursor.Prune] then removes deletions that delete nothing from the newest table, and
// hides the longest gap between live keys as one range, which later scans jump over. Neither changes what a reader
// sees.
//
// # Concurrency
//
// All methods of [Tables] may be called from any goroutine, except that two commits must not change the same key at the
// same time. A [Batch] and a [Cursor] are each used by one goroutine.
package memtable
