// Package traffic sends the commands of benchmarks, with as little CPU time as possible: clients and servers share
// the machine.
//
// # Concurrency
//
// A [Pipeline] or [Conn] belongs to one goroutine.
package traffic
