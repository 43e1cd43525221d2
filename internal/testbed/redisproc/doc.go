// Package redisproc runs a real redis-server or valkey-server on the loopback interface, for tests and benchmarks.
//
// # Concurrency
//
// All functions may be called from any goroutine. One goroutine per server waits for its process, and ends with it.
package redisproc
