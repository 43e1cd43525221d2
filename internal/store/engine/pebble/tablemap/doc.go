// Package tablemap reads single keys and collections straight from Pebble's tables. It keeps their filters and indexes
// in memory, so a lookup asks some filters, searches one index, and reads one block. Pebble's Get takes much longer: it
// builds iterators on each level, and puts each block into its cache. A scan of a collection reads only the tables
// whose filter has that collection, and many blocks at once, whereas Pebble reads a block of every layer.
//
// The map is only a shortcut. It answers [memtable.Unknown] or gives no iterator, and the caller asks Pebble,
//
//   - until keys are looked up often, so a node whose values are all cached spends no memory on it;
//   - for keys of which Pebble may have a change that is not in the mapped tables yet;
//   - for tables beyond its limits, and for forms of tables and records that the engine does not write;
//   - for blocks with a very large record;
//   - after an error in a lookup, which Pebble then meets and reports.
//
// Blocks are checked and decoded by Pebble's own packages.
//
// # Concurrency
//
// A [Map] may be used from any goroutine. It has one of its own, which follows flushes and compactions. An [Iterator]
// belongs to one goroutine.
package tablemap
