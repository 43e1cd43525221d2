// Package subkeytree sorts the writes of collection subkeys that an engine does not hold yet, and merges them with the
// engine's subkeys during an iteration.
//
// # Concurrency
//
// All types are for one goroutine at a time.
package subkeytree
