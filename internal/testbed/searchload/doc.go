// Package searchload is a workload of documents and searches, whose history [simcheck.Searches] checks. The simulator
// and the tests with real processes each supply a [workload.Driver].
//
// A driver must send keys of any slots in one request, and use RESP2. It reports a command that was executed and
// failed, as with ERR or WRONGTYPE, as applied with an error reply.
//
// # Concurrency
//
// None. The actions and callbacks of one Load must not run at the same time.
package searchload
