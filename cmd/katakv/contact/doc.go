// Package contact tells the commands in a container how to connect to that container's `katakv redis-server`.
//
// A command cannot read the server's configuration: it may have come from standard input, and passwords are erased from
// the command line. So the server offers its [Details] on an abstract Unix socket, which leaves nothing in a file or
// volume. Only root and the server's user get them, who can read all data anyway. Containers may share a network
// namespace, and with it such sockets, so each side also checks that the other is in its own container.
//
// The details grant nothing by themselves: the command then authenticates on the Redis port like any client.
//
// # Concurrency
//
// [Offer] starts one goroutine, which ends with its context.
package contact
