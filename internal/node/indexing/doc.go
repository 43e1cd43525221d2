// Package indexing runs a node's search indexer: it provides the worker goroutines, the clock, memory-mapped files and
// requests to other nodes.
//
// # Concurrency
//
//	goroutine               owner         receives                 ends
//	workers of each lane    Service.Run   wake-ups and own timer   when the context ends
//
// Idle workers never wake up. Service.Run itself scrubs the segments. The methods of the embedded Indexer may be called
// from any goroutine until [Service.Close].
package indexing
