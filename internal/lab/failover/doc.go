// Package failover measures for how long writes stop when something happens to a cluster. It works in the same way for
// any store, so that stores can be compared.
//
// [Writers] are clients. Each writes a key of its own, with one attempt after another, through one node at a time. Keys
// belong to groups that have a leader each, such as shards. A [Pulse] records when writes of a group succeed. The gap
// of a trial is the longest time in which any affected group had no successful write: see [Writers.Trial].
//
//	w := failover.Start(addrs, keys, failover.Pace{}, dial)
//	defer w.Halt()
//	gap, err := w.Trial(ctx, struck, node.Kill)
//
// Other packages start the stores, implement their clients and cause the faults.
//
// # Concurrency
//
//	goroutine  owner    receives            ends
//	writer     Writers  replies of a node   at Halt, when its attempt has ended
//
// Methods of Writers are for one goroutine. Pulse may be used by any number.
package failover
