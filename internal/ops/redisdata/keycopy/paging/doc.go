// Package paging assembles a large collection from pages, because DUMP blocks a Redis for the whole size of a key.
//
// Clients may change the collection meanwhile. The caller therefore reads each page together with its position in the
// source's changes, and first applies the changes up to that position. The result is the exact value at the last page.
//
// Without a stream of changes, as with keyspace events, a hash, set or sorted set has each element as it was at some
// time during the read, and the change causes another read. A list is accepted only if it has not changed.
//
// # Concurrency
//
// One goroutine at a time may use a [Collector]. It does no I/O.
package paging
