// Package sharedsync lets the writes of a pipeline share one sync on a lone node with sync=always, even if a command
// between them must see their effects.
//
// From [Gate.Begin] to [Gate.End], the log omits syncs, so writes are applied before they are durable. No client may
// learn of such a write. Hence whatever sends data to clients calls [Gate.Await] after it has obtained that data, and
// before it sends it. docs/decisions/0093-shared-syncs.md has the reasons.
//
// # Concurrency
//
// All methods may be called from any goroutine.
package sharedsync
