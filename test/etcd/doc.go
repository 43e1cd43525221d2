// Package etcd measures KataKV and etcd in turn, trial by trial, in the same run and the same way: throughput with their
// Go clients, watches, and how long writes stop when something happens to the leader. It is a module of its own, so that
// the product does not depend on etcd.
//
//	go test -v . -trials 1             # one trial of each fault; builds etcd, which takes minutes the first time
//	KATAKV_FIGURES=1 go test -v .      # twenty
//
// Both are three processes on loopback that sync every write, with the settings that a user gets who chooses none: etcd
// sends a heartbeat each 100 ms and elects after 1,000 ms without; KataKV's nodes are started as `katakv up` starts them.
// A failover's writers are those of internal/lab/failover, each with a connection of its own to a node that survives.
//
// To be fair to etcd in a failover:
//
//   - Its writers use the stubs generated for gRPC. The official client would wait before it tries again.
//   - A write that the leader took with it is given up by its writer after 100 to 200 ms: etcd itself answers it after
//     seconds, when there has long been another leader.
//   - etcd has one Raft group, and its gap is the time in which nobody can write anything. KataKV has one a shard, and its
//     gap is that of the shard, of all that the node led, which took longest.
//
// # Concurrency
//
// There is nothing but tests. They run one after the other: each would disturb the other's times.
package etcd
