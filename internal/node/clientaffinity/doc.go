// Package clientaffinity directs clients to the right node. It gossips the client load so that leaders can follow it,
// tracks the Sentinel master, and hands clients off when the node is drained or shuts down.
//
// # Concurrency
//
// Any goroutine may use a [Director]. Its own goroutines run in the node's group.
package clientaffinity
