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
// an operation is one key of 300 bytes. A live import reads a Redis of its own, and ends with the cutover.
//
// The report has the operations per second and the CPU time of the server per operation, sorted by the gap between the
// first server and the fastest other one. A dash means that a server lacks the command or the interface. The CPU time
// is that of all nodes, without the tools. A second table has the median and the worst row for each pair of servers,
// which may be two builds of KataKV.
//
// # Redis Cluster
//
// The server "redis-cluster" is the peer of three KataKV nodes: three primaries with one replica each, all with
// `appendfsync always`. A client divides each pipeline among the primaries by the first key of each command, and sends
// the parts in parallel. It ends each part that may write with `WAIT 1 0` and `WAITAOF 1 1 0`. So a write counts once
// it is synced on two servers, as in KataKV. Without the WAIT, Redis would take up to a second for each pipeline.
//
// The rows and their keys are the same as for other servers. The cluster has a dash where a command has keys in several
// slots, or has none, as MULTI, KEYS and SCAN do. In the other rows it has less to do:
//
//   - Its clients know the primaries. Those of KataKV use the plain port of one node, which forwards to the others.
//   - It keeps a pipeline's order only for each primary, and KataKV for all keys.
//   - It writes two copies, and KataKV three.
//   - Its reads may return writes that are not synced yet.
//
// # Concurrency
//
// [Run] blocks. A measurement has one goroutine for each connection, and so has each server that is profiled.
package wide
