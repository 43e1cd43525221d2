// Package largeelements remembers the collections in which a node has lately written or read very large subkeys.
//
// The engine loads a subkey before a command learns its size. Without this knowledge, any number of readers could load
// such subkeys at once.
//
// # Concurrency
//
// A [Table] may be used from any goroutine, and takes no lock.
package largeelements
