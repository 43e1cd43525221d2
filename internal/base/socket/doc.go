// Package socket reads and writes TCP connections without notifying Go's scheduler of each system call.
//
// Sockets in Go never block: a call moves the bytes that it can and returns. But the scheduler has to treat each
// announced call as one that may block. On a busy machine it then takes the processor away from the thread and wakes
// another one, and it keeps a thread awake to watch for that. Together this was a fifth of the cost of a small read on
// a node.
//
//	conn := socket.Wrap(accepted)
//	n, err := conn.Read(buffer)
//	err = conn.WriteWithin(time.Second, reply)
//
// Package net still opens and closes connections, waits, keeps deadlines, and handles connections that are not TCP
// sockets. The portable build has the same interface, but makes ordinary system calls.
//
// # Concurrency
//
// One goroutine may read while another one writes. Any goroutine may set deadlines and close the connection at any
// time.
package socket
