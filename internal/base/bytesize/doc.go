// Package bytesize parses and formats sizes such as 64MiB.
//
// # Concurrency
//
// None: the package is pure.
package bytesize
