// Package migrate is the outgoing connection of the MIGRATE command.
//
// # Concurrency
//
// One goroutine at a time may use a [Conn].
package migrate
