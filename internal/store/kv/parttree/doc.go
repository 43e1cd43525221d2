// Package parttree sorts the writes of collection parts that an engine does not hold yet, and merges them with the
// engine's parts during an iteration.
//
// # Concurrency
//
// All types are for one goroutine at a time.
package parttree
