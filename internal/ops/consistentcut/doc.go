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
// (docs/decisions/0034).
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
// # Concurrency
//
// A Coordinator and its attempts are plain data with one caller.
package consistentcut
