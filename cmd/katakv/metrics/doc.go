// Package metrics names and describes the Prometheus series of a node and its Redis ports. Package admin serves them.
//
// # Concurrency
//
// Any goroutine may call the methods of a [Source].
package metrics
