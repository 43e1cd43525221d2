// Package stream is the stream type. A stream is stored in a [collection.Store]: entries, which are ordered
// by their ids, and the groups of consumers that share them. The commands are in commands.go and cmd_*.go.
//
// Entries are packed into blocks of up to maxBlock bytes. The last block lies in the head, which is in the record of
// the key, so that most additions write only that record. Each other block is a subkey, and so is each group.
//
// # Concurrency
//
// None: a Store belongs to the one command that uses it.
package stream
