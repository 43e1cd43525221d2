// Package layout defines the stored formats of a shard: engine keys, records, remembered requests, the replica's
// [Meta], and the payload of log entries. docs/formats.md lists their versions.
//
// # Concurrency
//
// The package has no state. Decoded values alias the bytes from which they were decoded.
package layout
