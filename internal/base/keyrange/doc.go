// Package keyrange describes ranges of keys, and encodes the records in them. Nodes and the Go client share it.
//
// Keys are ordered as byte strings. Package listing reads ranges from the shards.
//
// # Concurrency
//
// The package has no state. Its functions change no slice that they get, but their results may alias those.
package keyrange
