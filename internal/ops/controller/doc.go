// Package controller changes the cluster map step by step until replicas and leaders are where package placement wants
// them. Nodes that join get their share, draining and dead nodes lose theirs, and every shard gets as many replicas as
// the settings say. The controller runs on the node that leads the meta shard.
//
//	c := controller.New(controller.Limits{})
//	c.SetMap(m)                        // whenever there is a newer map
//	c.SetUsage(shards)                 // every few seconds
//	c.SetMeasurements(disks, copies)   // once a second
//	c.Tick(now, liveness)              // a few times a second
//	fx := c.Effects()                  // ask the leaders in fx.Ask, propose fx.Propose
//	c.Answered(shard, status)          // a leader's answer, or nil if there was none
//	c.Proposed(accepted)               // the outcome of fx.Propose is known
//
// # Guarantees
//
//   - It can be replaced at any moment. Every decision follows from the map, from the answers of the shards' leaders,
//     from measurements, and from which nodes are silent. What it remembers only saves work and time.
//   - While no replica moves, it balances leaders by number, and then by load.
//   - A shard has one move at a time, and a node few: see [Limits].
//   - It begins a move only if the target has room for it, and cancels one whose target has become short of space.
//   - Moves that only balance wait for the others. A move without progress gives way to one that is needed.
//   - It adds or removes a voter only if most voters of the shard are then on live nodes.
//   - It takes a shard from one voter to three in one step, once both learners have caught up and are heard.
//   - It declares a node dead once a majority does not hear the node and this node has not heard it for as long as the
//     settings say. It declares the node active again when the node is heard. It never declares draining nodes dead,
//     since their replicas leave in any case.
//   - If the settings let shards be split automatically, it splits a shard that is too large or too busy only while no
//     other is being split, and no replica moves or should move.
//   - It raises the feature level once every node of the map, dead or alive, supports a higher one and the settings
//     allow it.
//   - It records the Sentinel master and the preferred node that package affinity chooses.
//   - While the settings say hold, it begins no move, splits nothing and declares no node dead. Moves and splits under
//     way are finished.
//
// Other packages decide what belongs where (placement), apply changes to Raft groups (core), agree on changes (the meta
// shard), and find out which nodes are silent (liveness, node).
//
// # Concurrency
//
// A Controller is plain data with one caller, like a core. It takes events and the time as arguments and returns
// effects.
package controller
