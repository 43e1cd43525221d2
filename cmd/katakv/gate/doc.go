// Package gate makes a Redis port refuse connections while its node cannot serve.
//
// Clients try the next address of a host name only if a connection is refused, not if it waits in the backlog or is
// accepted and closed. So a closed [Gate] stops listening.
//
// The exceptions are 127.0.0.1, ::1 and Unix sockets, whose clients have no other node to try. There, admin commands
// can still ask what is wrong. Any other command closes the connection. That fails `redis-cli ping`, which an error
// reply would not.
//
// # Concurrency
//
// [Gate.Listen] must not run concurrently with other methods. Any goroutine may call the others. [Explain] starts a
// goroutine for each connection.
package gate
