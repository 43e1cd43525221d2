// Package parameters answers CONFIG GET and CONFIG SET. A parameter is local to the port or node, fixed, or part of the
// cluster map.
//
// # Concurrency
//
// Any goroutine may use a Table. Local values are atomic.
package parameters
