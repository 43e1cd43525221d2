// Package executor executes commands that need keys of several shards at once and cannot be divided among them:
// scripts, RENAME, SINTERSTORE, MOVE, SWAPDB, and transactions or pipelines that contain one.
//
// Requests with common keys queue in one [Lane]. The lane executes those that wait as a group:
//
//	reserve   after conflicts, delay other writers of the contended keys, or of whole shards
//	inquire   look up request ids, and watched keys that were absent
//	run       execute the members in turn on a workspace, and fetch what local replicas lack, or listings
//	commit    write key patches in one transaction that validates all reads; without changes, only validate
//
// A group that fails validation runs again, at a scheduled time if its keys keep expiring.
//
// The package only decides. Its [Host], a node or the simulator, supplies clocks and replicas, and executes the batches
// that [Lane.Next] returns.
//
// # Design
//
// A script may discover its keys as it runs, so execution is optimistic: a workspace reads only the elements that are
// touched, and the commit validates the revision of every key read. Queue libraries send such scripts constantly, on a
// few large keys, and do not retry errors.
//
//   - Reads may come from a stale local replica. So results without writes are validated too, including errors: on a
//     stale replica, LMOVE finds nothing after an acknowledged LPUSH.
//   - A run that lacks data is discarded and repeated, because a script cannot be suspended. From the third run on,
//     missing replies are guessed from similar ones, so that a loop over n keys takes O(log n) rounds. SCAN reads ahead
//     for the same reason.
//   - Without groups, a job queue would be limited to one script per consensus round. Each member has its own
//     savepoint, ACL rules and request id, so no client gets another's error.
//   - Reservations exist because optimistic retries starve on a busy key. Validation stays, so they live in the
//     leaders' memory, and expire after 0.75 s, or 10 s for large work. A large script reserves whole shards, since its
//     next run may discover other keys. Eviction avoids reserved keys.
//   - Reservations cannot stop expiry. After two such conflicts, the group runs at a future time, and each leader
//     validates it in an entry with exactly that time. Validating at a past time would break strict serializability,
//     and stopping the shard's clock would delay unrelated keys.
//   - Commands use the majority's time, which each shard checks at the commit. With a slow clock, SET PX would write an
//     expired key.
//   - A collection over 2 MiB is copied in pages under a staging key, which the commit renames. One log entry would
//     block the shard.
//
// Every shard that was read or written logs one or two entries per group. A lane uses one CPU. Nodes do not forward
// scripts, so workers of one queue on several nodes form smaller groups, which take turns.
//
// # Concurrency
//
// Any goroutine may call the methods of an [Executor], which guards its queues with the lock that it is given. One
// goroutine at a time drives a Lane. Commands run on that goroutine, outside the lock.
package executor
