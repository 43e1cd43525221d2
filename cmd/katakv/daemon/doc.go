// Package daemon is the process behind 'katakv serve'. [Run] opens the ports, connects the Redis, Sentinel and HTTP
// servers to a node, and starts and stops them in order.
//
// # Concurrency
//
// Run blocks until the node has stopped. It tunes the Go runtime, so a process runs one node. [RunEmbedded] does
// not, and may run several times at once.
package daemon
