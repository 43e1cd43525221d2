// Package lookahead says when to warm up a sweep that follows a cursor, so that what it will read is known.
//
// The warm-ups run ahead of the cursor. A sweep that has caught up with its warm-up reads the disk itself.
//
// # Concurrency
//
// A Lead belongs to the goroutine of its sweep.
package lookahead
