// Package workspace executes commands and scripts whose keys are in several shards, with optimistic concurrency
// control. See [Workspace].
//
// # Concurrency
//
// A Workspace is for one goroutine at a time. It sends nothing itself: the caller executes its requests.
package workspace
