// Package pipeline decides how the commands of a batch are executed, so that they take effect in the order in which the
// client sent them: a reader that sees the effect of a command also sees those of the commands before it.
//
// A [Sequence] divides a batch into stages. The host executes one stage at a time:
//
//	sequence := pipeline.New(batch)
//	for {
//		stage, more := sequence.Next(topology)
//		if !more {
//			return
//		}
//		execute(stage) // returns when the stage has its replies
//	}
//
// A stage is one of these:
//
//	serial    commands on one shard, whose leader executes them in order
//	reads     reads of several shards, sent in parallel and validated by the versions of their keys
//	joined    commands on any shards, committed as one cross-shard transaction
//	parallel  one command, or those of a client that needs no order between shards
//
// The sequence also repeats reads that found their shards in different states, and scripts that need keys of other
// shards. docs/decisions/0059-pipeline-order.md has the reasons.
//
// # Concurrency
//
// A Sequence and a [Limiter] are pure state machines. One goroutine at a time may use each.
package pipeline
