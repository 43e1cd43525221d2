// Package events keeps a bounded log of what recently happened in a cluster: elections, replica moves, membership,
// settings and problems.
//
// A [Log] derives events by comparing successive observations, so the code that causes them does not know about it, and
// every node has a log of the whole cluster. A change that is undone between two observations is not recorded.
//
// # Concurrency
//
// The package is pure. A Log is not safe for concurrent use.
package events
