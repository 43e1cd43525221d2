// Package dbsize counts the bytes and keys of the databases with a size limit, on a shard's leader.
//
// The bytes are those of the engine's keys and values for records and their subkeys. A [Measure] scans a snapshot of
// the engine for the initial count. A [Tracker] adds what each of the leader's entries changes, for which it reads the
// old value of whatever the entry writes. Nothing of this is stored: a new leader counts anew.
//
// # Concurrency
//
// A Tracker belongs to the shard's core. A Measure belongs to the goroutine that runs it.
package dbsize
