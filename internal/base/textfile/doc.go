// Package textfile reads text as editors and shells save it: UTF-8, or UTF-16 with a byte-order mark.
//
// [NewReader] converts a stream, and [Read] a small file such as a password, a certificate or a plan.
//
// # Concurrency
//
// The functions share no state. A reader belongs to one goroutine.
package textfile
