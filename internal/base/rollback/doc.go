// Package rollback encodes why a transaction was rolled back. The reason is the message of an error with
// [katakv.CodeRolledBack], so it reaches other nodes, stored replies and clients as any error does:
//
//	condition 1 does not hold
//	the condition of operation 2 does not hold
//	operation 2 failed (wrong-type): Operation against a key holding the wrong kind of value
//
// Clients parse these messages, so their form must not change.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package rollback
