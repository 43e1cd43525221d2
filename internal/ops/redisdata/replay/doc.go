// Package replay loads Redis's files into an empty node, with the result that Redis has after its start.
//
// The node must have no other clients, and let nothing expire: an AOF's commands depend on keys that have expired
// since. After an error it holds a part of the data, and must be discarded. So transactions need not be atomic, and
// large values and commands are sent in chunks, which bounds memory.
//
// An AOF is read twice. The first pass finds damage and a truncated end before anything is loaded.
//
// # Concurrency
//
// [Run] reads on the caller's goroutine. Each connection has one goroutine that writes and one that checks replies;
// all have ended when Run returns.
package replay
