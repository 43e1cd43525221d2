// Package workload defines what test clients send and how their replies are checked. The simulator, `katakv chaos` and
// the test harness share it, and each supplies its own transport.
//
// [Bank], [Queue] and [Leaderboard] are applications with several clients. Each client repeats an [Action], which sends
// requests through a [Driver]. When all clients have stopped, the driver reads the final state and checks the history:
// see [Checker].
//
// [Generator], [Writer] and [ExpiringKey] are for clients that control their own connections, pipelines and retries.
//
// The order of random draws is part of the simulator's traces. After changing it, record new seeds for the planted bugs
// with `katasim mutants --rewrite`.
//
// # Concurrency
//
// None. The actions and callbacks of one workload must not run at the same time.
package workload
