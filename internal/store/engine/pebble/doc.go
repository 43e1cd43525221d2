// Package pebble is the engine on disk: engine.Engine on github.com/cockroachdb/pebble/v2, without a write-ahead log.
//
// Commits go to memtables of our own (package memtable). Pebble gets them in order: a small one as a batch, a large one
// as finished tables, once all earlier batches are flushed. Pebble flushes its memtables in the order in which they
// were filled, and each flush or addition of tables is one atomic change of its manifest. So without a log, a crash
// leaves the commits of the oldest memtables and nothing else: the prefix that engine.Engine guarantees.
// [Engine.Durable] reads exactly that, with IterOptions.OnlyReadGuaranteedDurable.
//
// GetShared asks the cache of values (package valuecache), our memtables, the map of tables (package tablemap) and
// Pebble, in that order. Other reads ask the memtables and Pebble, and Get also uses the map to rule out absent keys.
// While reads wait for the disk, the map serves all reads of collections.
// [Engine.Loading] keeps what it reads of Pebble in package spancache, where [Engine.Cached] and point reads find it.
//
// An ingestion writes sorted tables to a staging directory as records arrive, so its size is not limited by memory.
// Each table lies within one span and deletes its part of the span with a range deletion. One call of Ingest adds all
// tables in one change of the manifest, which is durable on return. Two details are needed for that guarantee:
//   - Flushable ingests are disabled. With them, an ingest that overlaps the memtable waits in memory for the flush and
//     returns before it is durable.
//   - Commit flushes before it ingests. Otherwise Pebble waits for that flush itself, inside its commit pipeline, and
//     blocks commits of the core.
//
// # Concurrency
//
// The rules of engine.Engine apply. Options.OnFlush and Options.Fatal are called from Pebble's goroutines while
// Pebble's locks are held: they must not call the engine, only notify another goroutine.
//
// What it leaves to others: key layout (kv), when to flush (core, node).
package pebble
