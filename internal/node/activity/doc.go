// Package activity shows what clients do, in the whole cluster: hot keys, big keys, the busiest clients, slow commands,
// cross-shard scripts, HOTKEYS profiles and MONITOR.
//
// Each node has a [Hub]. The client ports ask [Hub.Pick] about every command, and pass the chosen ones to [Hub.Record]
// once they have replies. A command is recorded only at the node that received it. Nodes exchange nothing until
// a user requests a report: that user's node then queries the others and merges their responses. Tables are bounded.
//
// # Concurrency
//
// All methods of Hub may be called from any goroutine. Only those with a context wait for other nodes.
//
//	goroutine  owner      receives                     ends
//	responder  Config.Go  one query of another node    with the response
//	query      its caller one node's response          with that, or the timeout
//	counter    Config.Go  the shards' key counts       with those
//	relay      Monitor    one other node's commands    with the monitor's context
package activity
