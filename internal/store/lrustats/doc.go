// Package lrustats keeps LRU and LFU access statistics in memory: when clients last used each key of a cache, and how
// often. From that a leader chooses which keys to evict.
//
//	table.Use(lrustats.Hash(database, key), now, random)   // with each command on the key
//	use, known := table.Of(lrustats.Hash(database, key), now)
//
// A [Table] has 16 to 32 bytes for each key, and never more than [MaxCells] cells of 8. If there are more keys, it
// forgets those that were not used for long.
//
// # Concurrency
//
// Any goroutine may call the methods of a Table: reads that the core does not see are recorded too. Calls at the same
// time may lose one update, which only makes a key look a little less used.
package lrustats
