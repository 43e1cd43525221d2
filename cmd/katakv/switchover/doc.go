// Package switchover swaps the roles of a primary cluster and its standby without data loss, through their admin APIs.
// Package standby describes the protocol.
//
// # Concurrency
//
// A [Switchover] belongs to one goroutine.
package switchover
