// Package memnet provides in-memory connections for tests that run in virtual time. A goroutine that waits for a real
// socket stops the clock of a [testing/synctest] bubble; one that waits for these connections does not. Unlike
// [net.Pipe], they have addresses and buffer writes, as TCP does.
//
//	listener := memnet.Listen()
//	conn, err := memnet.Dial(ctx, "tcp", listener.Addr().String())
//
// # Concurrency
//
// Everything is safe for concurrent use. A listener and its connections must stay within one bubble.
package memnet
