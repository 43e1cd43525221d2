// Package switchover swaps the roles of a primary cluster and its standby without data loss, through their admin APIs.
// docs/decisions/0048-a-second-region.md describes the protocol.
//
// # Concurrency
//
// A [Switchover] belongs to one goroutine.
package switchover
