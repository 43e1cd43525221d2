// Package list is the list type, and SORT, whose result is a list.
//
// # Concurrency
//
// Package state is immutable after initialization.
package list
