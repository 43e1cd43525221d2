// Package core owns a node's replicas, or a share of them. It is a single-threaded state machine: events go in, effects
// come out. Goroutines, files, sockets and clocks stay outside, so that the same code runs in a node and in a
// simulator.
//
// Events are method calls: Submit, Receive, Tick, SetTime, LogDurable, and so on. Most only record what there is to do.
// [Core.Pass] then does all recorded work, for all shards at once. It makes
//
//	one Raft entry for all the operations that wait for a shard,
//	one log batch for all shards,
//	one frame for each peer and class of connection,
//	one engine batch for everything that committed.
//
// So a pass that serves several events is cheaper than a pass for each. The effects of passes must be carried out in
// order: log batches in the order of their passes, and frames to the same peer and class of connection as well. Frames
// may be sent before the log batch is durable (Raft thesis 10.2.1): messages that must wait for the disk are held back
// until LogDurable.
//
// # Concurrency
//
// A Core is plain data with one caller. Its only synchronous calls out are to the engine (batch writes, point reads,
// and opening a view of it), to Config.ReadLeases, which stores read leases, and to the functions of [Config]. What it
// returns in [Effects] belongs to the receiver.
package core
