// Package membership makes a node a member of a cluster, and connects it to the right peers. A [Joiner] creates, forms
// or joins a cluster. A [Directory] finds the addresses of the members. [Admission] refuses removed nodes, programs
// that are too old, and stale copies of data directories.
//
// # Concurrency
//
// Any goroutine may use these types. [Joiner.Run], [Joiner.Announce] and [Directory.FindMissing] each need a goroutine
// of the node's group.
package membership
