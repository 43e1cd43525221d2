// Package syntax parses and formats the arguments of commands as Redis does: words, numbers, glob patterns, timeouts
// and XREAD. It executes nothing, so the Go client can share it with the server.
//
// # Concurrency
//
// The package has no mutable state.
package syntax
