// Package english formats counts for messages.
//
// # Concurrency
//
// None: the package is pure.
package english
