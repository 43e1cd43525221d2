// Package supervisor watches the Lua scripts that run on a node: on its cores, in long reads, and in the cross-shard
// executor. It ends them at the cluster's script-timeout, for SCRIPT KILL and FUNCTION KILL, and at a shutdown. While a
// script holds a core, the supervisor lets that core attend to its waiting requests.
//
// # Concurrency
//
// All methods may be called from any goroutine. Scripts poll the supervisor, so it has no goroutine or timer of its
// own. A script that ends within a millisecond takes no lock.
package supervisor
