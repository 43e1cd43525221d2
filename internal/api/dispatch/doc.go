// Package dispatch is the way of clients' commands into the router, and back. On a Redis port and over HTTP alike,
// [Caller.Batch] builds the batches of commands on keys.
// [Meter.Finish] keeps the statistics of all commands, also of those that a port answers itself.
// [Pauses] holds them back during CLIENT PAUSE.
// Requests that the node makes for itself, such as those of its search service, do not pass here.
//
// It leaves to the ports: parsing, the permission for the command itself, the order of batches, and encoding replies.
//
// # Concurrency
//
// A [Caller] or [Meter] belongs to one goroutine at a time. Any goroutine may use [Pauses].
package dispatch
