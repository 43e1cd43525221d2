// Package resptest provides fake Redis servers for tests of clients. A test only defines the answers.
//
//	l := resptest.Serve(t, func() resptest.Answer {
//		return func(w *resp.Writer, args [][]byte) bool {
//			w.SimpleString("OK")
//			return true
//		}
//	})
//
// # Concurrency
//
// Each connection has its own goroutine, which calls its Answer. All of them end with the test, once its clients have
// closed their connections.
package resptest
