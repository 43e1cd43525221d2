// Package set is the set type, which is stored as a [collection.Map] without values.
//
// # Concurrency
//
// Package state is immutable after initialization.
package set
