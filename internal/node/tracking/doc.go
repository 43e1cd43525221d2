// Package tracking holds the keys that the clients of a node may have in their own caches, for CLIENT TRACKING:
//
//	mark := table.Mark()                   // before a client reads a key
//	table.Track(client, shard, key, read)  // afterwards
//	table.Report(node, reports, now)       // a leader has written keys
//	table.Tick(now)                        // several times a second
//
// Package caches decides which clients must forget which keys. A [Reporter] exchanges the reports between nodes.
//
// # Concurrency
//
// A [Table] may be used from any goroutine. It holds its lock while it calls a [Client], which must not block.
// So may a [Reporter], whose lock is taken before that of the table. [Reporter.Maintain] needs its own goroutine.
package tracking
