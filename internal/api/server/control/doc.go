// Package control has what the handlers of control commands share: the request, and the encoding of replies. A control
// command is one that a Redis port answers itself instead of routing it to a shard.
//
// # Concurrency
//
// A Request belongs to the goroutine of its connection.
package control
