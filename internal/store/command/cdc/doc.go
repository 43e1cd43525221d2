// Package cdc has the requests of change data capture: reading a shard's history, and appending changes to a stream.
//
// # Concurrency
//
// Package state is immutable after initialization.
package cdc
