// Package wide times every command that reads or changes data, and the other interfaces. `make bench-wide` runs it.
//
// The rows come from the command table. A command runs with the required arguments of its syntax, unless [scripts] has
// a better use for it. A command that removes data is timed together with one that puts it back, so an operation is
// one run of such a script. Each has three rows:
//
//	small   50 keys with 20 elements, or strings of 100 bytes. A command names one element
//	mixed   the same, with a SET and a GET of other keys after each operation
//	large   one key with 10,000 elements, or a string of 200 KB. A command names 200 elements
//
// Four connections send pipelines of 25 operations, or of two large ones. Keys have no hash tag, so those of one
// command are in different shards. Each row gets new data, and the servers take turns.
//
// Further rows have [patterns] of several commands, HTTP, the Go client, and the tools that move data. For the tools,
// an operation is one key of 300 bytes.
//
// The report has the operations per second and the CPU time of the server per operation, sorted by the gap between the
// first server and the fastest other one. A dash means that a server lacks the command or the interface.
//
// # Concurrency
//
// [Run] blocks. A measurement has one goroutine for each connection.
package wide
