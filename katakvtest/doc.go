// Package katakvtest starts a real KataKV node inside the process of a test.
//
//	func TestProfile(t *testing.T) {
//		node := katakvtest.Start(t)
//		err := node.Client.Set(t.Context(), "user:101", []byte("Alice"))
//		...
//	}
//
// The node is that of `katakv serve --single`, with an empty database and no password. It syncs its writes once a
// second, because its data is deleted with the test. Importing this package links the server into the test binary;
// package client does not depend on it.
//
// # Concurrency
//
// Any number of tests may start nodes in parallel. The nodes share no data, and do not change the process's signal
// handlers, garbage collector or standard logger. They use real sockets and time, so they cannot run in a
// [testing/synctest] bubble.
package katakvtest
