// Package logqueue decouples a process from the destination of its log, which may be a full pipe or a hung disk.
//
// # Concurrency
//
// All methods may be called from any goroutine. One goroutine writes to the destination, and ends when the queue is
// empty.
package logqueue
