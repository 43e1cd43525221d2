// Package ft executes the FT.* commands: it resolves index names, checks permissions, changes definitions, runs
// queries and keeps cursors. It knows nothing of connections, so all ports of a node share one [Service].
//
// A search names no keys but returns values. Every command on an index therefore needs read access to all its
// prefixes, and deleting its documents needs write access too.
//
// # Concurrency
//
// All methods of Service may be called from any goroutine. A timer for each cursor deletes it when it has been idle.
// While a read waits for another node, one goroutine probes that node.
package ft
