// Package chaos injects faults into real nodes while clients use them, and checks what the clients saw. A run of a
// [Scenario] has these parts: a temporary cluster of processes (localcluster), on disks and a network that can fail; a
// workload of many clients that record every operation; a nemesis that injects faults by a seeded schedule. Then all
// faults end, every key is read through every node, and package check checks the history.
//
//	results, err := chaos.Run(ctx, chaos.Scenarios(), chaos.Options{Binary: "bin/katakv", Duration: 2 * time.Minute})
//
// A scenario fails if
//
//   - the history is not linearizable, or the check takes too long;
//   - a counter or a log of appends lacks an acknowledged write, or contains one twice, or contains a refused one;
//   - a read at a lower level breaks the guarantee of that level, or replicas do not converge;
//   - a write that is repeated under its request id gets another reply, or takes effect again;
//   - a transaction is seen in part, or is lost, in any database;
//   - a key expires too early or too late, or comes back;
//   - a subscriber misses a message, keyspace event or invalidation while two nodes cannot reach each other;
//   - a node ends although no fault explains that, or logs a panic;
//   - a node replies with an internal error;
//   - a shard accepts no write within [LivenessLimit] after all faults have ended, or a transaction still locks keys
//     then, or replicas differ.
//
// The seed determines the schedule of faults and the operations of each client. Processes and the kernel are not
// deterministic: the same seed gives the same kinds of faults, but not the same run.
//
// A [Trial] consists of only the clients and the checks, for a store that the caller runs.
//
// # Concurrency
//
// [Run] and Trial.Stop return when everything that they started has ended.
//
//	goroutine    owner     receives                     ends
//	client       clients   nothing; it asks the nodes   when the workload stops, after its last reply
//	task client  clients   nothing; it asks the nodes   likewise
//	nemesis      Run       nothing; it injects faults   with its context
//	progress     Run       a ticker                     when the scenario is over
//
// Shared data is protected by the mutex of the type that holds it: the keys of a keySeries, the workload of a
// sharedData, the faults of an environment, the tally.
package chaos
