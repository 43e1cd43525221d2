// Package inventory lists, creates and sizes the replicas in a node's engine, and checks that no two hold the same
// slots.
//
// # Concurrency
//
// The package has no state. A replica must not be changed here while entries are applied to it.
package inventory
