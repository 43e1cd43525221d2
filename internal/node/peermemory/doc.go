// Package peermemory reserves the memory for a very large batch on all nodes that hold its shards.
//
// Each node admits only the requests of its own clients, but also executes and replicates those of the others, which it
// cannot refuse. Its budget for operations leaves room for that. A batch that exceeds the budget may take most of a
// node's memory, so two of them must never meet. Such a batch therefore reserves on one node after the other, in the
// order of their ids, which rules out a deadlock.
//
// No result depends on a reservation. A node that does not answer is skipped, and a reservation ends by itself if its
// holder fails.
//
// # Concurrency
//
// All methods may be called from any goroutine. Only [Borrower.Reserve] blocks. Lender.mu is a leaf lock. Each
// reservation for a peer has a goroutine, which ends with it.
package peermemory
