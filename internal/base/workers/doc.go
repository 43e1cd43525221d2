// Package workers runs short tasks on goroutines that start when they are needed, and then stay. A new goroutine for
// each task would have to grow its stack each time, which is a large part of one read of Pebble.
//
// # Concurrency
//
// All methods may be called from any goroutine. Only tasks must not call Close, since they would wait for themselves.
package workers
