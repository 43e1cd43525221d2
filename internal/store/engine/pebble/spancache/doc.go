// Package spancache keeps what Pebble has in some spans of keys, so that a read can be repeated without the disk. A
// [Recorder] fills it while a goroutine scans Pebble, and an [Iterator] later takes the place of Pebble's.
//
// It lies below the engine's memtables, which readers merge with it. So commits do not change it. It is emptied
// whenever Pebble's records change: after a memtable was written and before that is dropped, and after an ingestion.
//
// # Concurrency
//
// A [Cache] and its [Spans] may be used from any goroutine. Recorders and iterators belong to one.
package spancache
