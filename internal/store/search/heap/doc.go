// Package heap is the binary heap of search: for the first k results, for the candidates of a graph search, and for
// merging posting lists.
//
// Unlike container/heap, it does not allocate for each item, and it compares keys without a function call.
//
// # Concurrency
//
// A Heap belongs to one goroutine.
package heap
