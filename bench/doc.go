// Package bench measures KataKV beside Redis, Valkey, etcd and others: the same loads, on the same disk, in alternating
// rounds.
//
// Releases have offered this package, so it is kept for the programs that import it. It gets no new measurements. The
// project's own benchmarks are the commands in its subdirectories, and docs/reference/performance.md describes them.
//
// Each measurement starts its servers in a temporary directory, on loopback ports that the kernel chose. At the end it
// stops those processes and removes the directory.
//
// # Concurrency
//
// All measurements block. Call them from one goroutine at a time, or the rounds disturb each other. One goroutine waits
// for each started process, and for KataKV another reads its output; both end with the process.
package bench
