// Package consistentcut finds moments at which all shards can be restored together. A [Cut] has an index of each
// shard's log. If a client had seen a write before it sent another one, and the cut has the second, then it has the
// first, whatever shards they are in. docs/internals/protocols.md says why that is so.
//
//	a := c.Begin(now, m)                 // a few times a second; if it is not nil:
//	ops := a.Hold()                      // send each to the leader of its shard
//	ops = a.Resume(answers, wall)        // after all answers; send these, too
//	cut, ok := a.Cut(answers)            // after all answers to those
//
// [TakeSnapshot] makes the leaders pin their states at a cut in which no cross-shard transaction is open, for a backup
// or an RDB export.
//
// # Guarantees
//
//   - Whatever leaders, messages and clocks do, there is a right cut or none.
//   - The slots of a cut's shards are all slots, each once.
//   - There is one attempt each [Interval], unless the last ones are unfinished.
//
// Leaders hold back writes meanwhile (replica), one node sends the operations (node/reactor), and an archive keeps the
// cuts (archive).
//
// # Snapshots
//
// A backup holds keys and values, because it is restored into other shards, perhaps by a later release. The engine has
// no snapshots at a past index. So a node, not the operator's distant machine, sends three rounds to all leaders:
//
//  1. Drain. The leader rejects new participants, and replies when none is open. This is a round of its own, because an
//     open participant may need a write on another shard to finish.
//  2. Pin. It holds back all writes, and pins an engine snapshot once its log is applied.
//  3. Confirm. It resumes, and returns its applied index and slots as a strong read.
//
// The attempt succeeds if every shard is pinned, confirms the same index, and has the slots that the map says. All
// pinned states were then current at one instant. A transaction that one shard had applied by then was logged by all
// its shards, and since no participant was open, all had applied it.
//
// The pause only makes success likely. So a leader ends it after 400 ms, or for a write that nears its deadline. Later
// attempts pause longer: a backup matters more than a few retried writes.
//
// Every shard needs a leader. An interrupted backup starts again, and there are no incremental backups. Resolving open
// participants afterwards, as the archive does, would need a writable copy of the state, and might include a
// transaction that the cluster later aborted.
//
// # Concurrency
//
// A Coordinator and its attempts are plain data with one caller.
package consistentcut
