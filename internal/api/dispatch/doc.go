// Package dispatch is the way of clients' commands into the router, and back. On a Redis port and over HTTP alike,
// [Caller.Batch] builds the batches of commands on keys, and [Caller.Complete] sees the replies to writes and scripts.
// Requests that the node makes for itself, such as those of its search service, do not pass here.
//
// It leaves to the ports: parsing, the permission for the command itself, statistics, and encoding replies.
//
// # Concurrency
//
// A [Caller] belongs to one goroutine at a time.
package dispatch
