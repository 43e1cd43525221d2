// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte-order mark, or UTF-16.
//
// [NewReader] converts a stream, and [Read] a small file such as a password, a certificate or a plan.
//
// # Concurrency
//
// The functions share no state. A reader belongs to one goroutine.
package textfile
