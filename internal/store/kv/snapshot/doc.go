// Package snapshot transfers and compares the whole state of a shard. A [Reader] produces a stream, an [Installer]
// replaces a replica's state with it, and a [Digest] is its checksum.
//
// # Concurrency
//
// Readers and Installers use only the engine that they were given. Each is for one goroutine at a time.
package snapshot
