// Package panics keeps a bug that one request triggers from stopping the node. Otherwise a client that retries the
// request on each node would stop the cluster.
//
// Code that can discard all that it has done for a request defers [Recover]. Code that it calls, and that changes state
// which other requests share, defers [Fatal]: after a panic there, that state cannot be trusted.
//
// Both do nothing until the program calls [Contain], so tests, fuzzers and the simulator still see every panic.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package panics
