// Package servers starts KataKV, Kvrocks, Redis and a Redis Cluster for benchmarks, and reads their use of resources.
// It needs Linux.
//
// # Concurrency
//
// Each [Process] has a goroutine that waits for its exit. Call its methods from one goroutine at a time.
package servers
