// Package statetransfer streams Raft snapshots of shards between nodes, with flow control and a rate limit. A stream
// survives broken connections, as [reactor.Delivery] describes. [CatchUps] reports how far replicas are with a snapshot
// and the log after it.
//
// # Concurrency
//
// Any goroutine may use a [Sender] or a [Receiver]. Each stream has its own goroutine, which ends with the stream or
// with Stop. Only Stop blocks.
package statetransfer
