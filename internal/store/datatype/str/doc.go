// Package str is the string type, with the bitmaps and HyperLogLogs that are stored in strings.
//
// # Concurrency
//
// Package state is immutable after initialization.
package str
