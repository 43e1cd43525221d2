// Package bench measures KataKV beside other systems: the same loads, on the same disk, in turn. `make bench-peers` runs it, and
// docs/reference/performance.md shows its results and lists the other benchmarks.
//
// [MeasurePeers] starts systems, loads one after the other, stops them, and returns a [PeersReport]:
//
//   - KataKV: `katakv up --json`, three processes.
//   - Redis as durable as it gets: three masters with two replicas each, `appendonly yes`, `appendfsync always`,
//     `save ""`, each write followed by WAIT 1 0 (in a pipeline, one WAIT at the end of each node's part).
//   - Redis that syncs every second, and a Valkey like the first Redis, if there is one.
//   - After these, if there is one, etcd, and KataKV beside it, each loaded by its own Go client.
//
// internal/lab/bench loads the others over cluster-aware connections. Rounds alternate, because machines drift: figures
// of one round belong together, and what counts is the ratio within a round.
//
// Everything lives in one temporary directory and on ports that the kernel chose, listens on loopback only, and is
// removed at the end; only processes that were started here are stopped.
//
// [MeasureScale] does that with KataKV and the durable Redis, for more and more clients and keys.
//
// [MeasureCollections] does that with commands on single hashes, lists, sets and sorted sets, for KataKV and the durable Redis; `make bench-collections`
// runs it.
//
// [MeasureBeyondMemory] compares a node that has more data than memory with its disk; `make bench-cold-gets` runs it.
// The command bench/beyond compares such a node with Kvrocks; `make bench-beyond` runs it.
//
// [MeasureCaches] compares caches with a limit; `make bench-caches` runs it.
//
// The command bench/steady measures throughput under lasting load; `make bench-steady` runs it.
//
// [MeasureSearch] compares search with pgvector, Redis's vector sets and SQLite FTS5; `make bench-search` runs it.
//
// # Concurrency
//
// All of them block; call them from one goroutine at a time, or the rounds disturb each other. For each process that it
// starts one goroutine waits for its end, and for KataKV another reads its output; both end with the process.
package bench
