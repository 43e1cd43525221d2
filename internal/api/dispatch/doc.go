// Package dispatch is the way of clients' commands into the router, and back. On a Redis port and over HTTP alike,
// [Caller.Batch] builds every batch, and [Caller.Complete] sees it once it has its replies.
//
// It leaves to the ports: parsing, the permission for the command itself, statistics, and encoding replies.
//
// # Concurrency
//
// A [Caller] belongs to one goroutine at a time.
package dispatch
