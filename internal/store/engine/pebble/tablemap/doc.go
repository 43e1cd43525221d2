// Package tablemap reads single keys straight from Pebble's tables. It keeps their filters and indexes in memory, so a
// read asks some filters, searches one index, and reads one block. Pebble's Get takes much longer: it builds
// iterators on each level, and puts each block into its cache.
//
// The map is only a shortcut, and changes no file. It answers [memtable.Unknown], and the caller asks Pebble,
//
//   - until keys are looked up often, so a node whose values are all cached spends no memory on it;
//   - while Pebble has a change that is not in the mapped tables yet;
//   - for tables beyond its limits, and for forms of tables and records that the engine does not write;
//   - after any error, which Pebble then meets and reports.
//
// Blocks are checked and decoded by Pebble's own packages.
//
// # Concurrency
//
// A [Map] may be used from any goroutine. It has one of its own, which follows flushes and compactions.
package tablemap
