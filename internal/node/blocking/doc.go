// Package blocking executes blocking commands and stream reads whose keys are in several slots.
//
// Unless one shard has all keys, the client's node serves such a command. It makes an atomic attempt without blocking,
// and if that finds nothing, the client sleeps in one queue per key. All clients of a queue share one watch: a read
// that blocks at the shard's leader until the key has elements. A watch is only a hint. Every result comes from an
// attempt.
//
// The shards' load therefore depends on the number of keys and elements, not on the number of idle clients:
//
//   - The watch of a list or sorted set wakes only the clients whose turn it is among all nodes: see turns.go.
//   - The watch of a stream wakes only the longest-waiting consumer of a group. If that one leaves, it wakes the next.
//   - A client that joins many others on watched keys skips its first attempt. It times out only after some client's
//     attempt, begun after its arrival, has found those keys empty, so a nil reply is never stale.
//   - A watch is silent while its shard has no leader. So before a client replies nil, one read for each key confirms
//     that the key is still empty. Clients that time out at about the same time share those reads.
//
// # Concurrency
//
// Any goroutine may call [Hub.Run]. Each watch and confirmation has a goroutine, and one more sweeps the queues while
// there are any. One mutex guards the queues, and nothing blocks under it.
package blocking
