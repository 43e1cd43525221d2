// Package tracking implements CLIENT TRACKING: it decides which keys the clients of a node may have in their own
// caches, and when to invalidate them. A [Reporter] carries the reports between nodes.
//
//	leader's node                                   client's node
//	Reports  ── written keys, or a heartbeat ──>  Table ── invalidations ──> client
//	   ^                                            │
//	   └──────────── requests reports ──────────────┘
//
// A shard's reports carry its term and log index, so the [Table] notices a lost report, a new leader, and a leader that
// has stopped reporting. It then invalidates all keys of that shard. A read from a shard without reports is invalidated
// at once.
//
// A key is tracked only after it was read. The table keeps the latest reports of each shard. They show whether the key
// was written during the read, or after the state of the stale replica that answered.
//
// The guarantee: once a write is acknowledged, no cache has an older value for longer than [Silence] plus the latency
// of a message.
//
// # Concurrency
//
// A [Table] may be used from any goroutine. It holds its lock while it calls a [Client] or a [Listener], which
// must not block. So may a [Reporter], whose lock is taken before that of the table. [Reporter.Maintain] needs its own
// goroutine. Only the reporter reads the clock; the simulator runs [Table] and [Reports] as nodes do.
package tracking
