// Package kv is the state machine of a shard: it executes commands, and applies the log entries with their effects.
//
// A [ShardState] holds what a replica stores besides its keys: the id of the shard, and the [layout.Meta] record with
// the index of the last applied log entry. The shard's leader executes writes with an [Evaluator], which turns them
// into a log entry that lists their effects:
//
//	e.Begin(index, stamp)
//	result, err := e.Execute(ops, options)  // for each request
//	data, err := e.Entry()                  // nil if nothing changes
//	e.Proposed(data)                        // once the Raft log has accepted it
//
// On every replica, a [Writer] applies committed entries of many shards in one engine batch:
//
//	effective, err := w.Apply(shard, index, term, data)   // for every committed entry
//	err = w.Commit()                                        // then replies may be sent
//
// While something needs every change of a shard, such as an archive, the Writer also keeps the entries themselves, as
// the shard's history of changes. [history.Read] reads it, and a [Replay] applies it to an older copy.
//
// Commands run in a tx. It has three parts with their own state: a keyReader, a keyWriter and a meter. The commands
// between nodes reach it through an internodeTx.
//
// The package guarantees:
//   - The same entries in the same order leave the same bytes in the engine on every node, however the entries were
//     divided into batches and however often the node crashed in between.
//   - An entry takes effect exactly once: batches end at entry boundaries and hold the applied index.
//   - An operation that fails changes nothing, and the other operations of its entry are still executed.
//   - An operation with a request id is idempotent while the request is remembered: a retry gets the stored reply.
//   - The shard's clock, which decides when requests are forgotten, never goes back; only stamps in entries move it.
//
// Keys are laid out by slot, so a split moves no bytes; see package layout, and docs/formats.md for every byte.
//
// The subpackages are tested here, on the state that real commands produce.
//
// Other packages do the rest: consensus (replica), when to flush and to truncate the log (core), the encoding of
// operations (command) and of the cluster map (placement).
//
// # Concurrency
//
// A ShardState, its Evaluator and the Writer that applies its entries belong to one goroutine, the core's.
// [ShardState.Read] may run on another goroutine, but not while entries are applied to the same shard. A [Sandbox] is
// for one goroutine at a time.
package kv
