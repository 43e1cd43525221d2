// Package respreply encodes the replies of commands in RESP, whole or element by element.
//
// # Concurrency
//
// The package has no state.
package respreply
