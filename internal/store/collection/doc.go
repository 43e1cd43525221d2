// Package collection has the [Store] that holds a collection, and the data structures that several types share: [Map]
// for hashes and sets, and [Counted] for lists and sorted sets. The types themselves are below package datatype.
//
// A small collection is packed into the head, which is in the record of its key: it takes one read and one write. A
// large one has a subkey for each element, so that a change writes only what it changes.
//
// # Concurrency
//
// None: a Store belongs to the one command that uses it.
package collection
