// Package supervisor watches the Lua scripts that run on a node: on its cores, in long reads, and in the cross-shard
// executor. It ends them at the cluster's script-timeout, for SCRIPT KILL and FUNCTION KILL, and at a shutdown. While a
// script holds a core, the supervisor lets that core attend to its waiting requests.
//
// # Design
//
// Everything else on a core waits while a script runs. Outside the core, every short script would pay for two
// hand-offs, and its own shard would still wait. So a script runs on the core, and polls the supervisor about every
// thousand steps. The log carries a script's effects, so the decision to end it need not be deterministic.
//
//   - The budget is a time. Users can judge it, and an underpriced step cannot escape it. With a fixed limit on steps,
//     the script that cleans up a queue's backlog could never succeed.
//   - Each poll reports large work (docs/decisions/0068-large-removals.md), so the node keeps its leaders. A core that
//     really hangs stops polling.
//   - A held core still answers status queries, because clients send INFO before SCRIPT KILL. It drops Raft messages
//     when its inbox is full, since they would block the probes on the same connection.
//   - A committed participant runs again without limits. Its trial run has ended with the same inputs, and a leader
//     with less memory must not diverge.
//   - A slow read-only script starts again as a long read: see package spool.
//
// An endless script stops the writes of its core until it is ended. The simulator has no supervisor, and uses fixed
// limits. Package lua explains the choice of interpreter, and how memory is measured.
//
// # Concurrency
//
// All methods may be called from any goroutine. Scripts poll the supervisor, so it has no goroutine or timer of its
// own. A script that ends within a millisecond takes no lock.
package supervisor
