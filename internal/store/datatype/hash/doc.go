// Package hash is the hash type, which is stored as a [collection.Map].
//
// # Concurrency
//
// Package state is immutable after initialization.
package hash
