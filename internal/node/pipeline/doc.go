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
// shards.
//
// # Design
//
// Applications rely on Redis's order: they store a job and queue its id without waiting in between. Running the shards
// of a pipeline in parallel would break that, and waiting for each command would cost a consensus round per command.
//
//   - Reads are validated as for MGET. Those after the first changed key are repeated.
//   - More than three stages with writes are joined. If a shard refuses the transaction, it is halved until each
//     command has its own reply. Package coordinator keeps the resulting conflicts cheap.
//   - A complete MULTI block counts as one command. Otherwise clients that share a connection would get one transaction
//     per round.
//   - Long runs of one write command are ordered too, because the node cannot tell a bulk load from data that is
//     followed by its flag. A loader opts out with KATA ORDER PER-SHARD.
//   - If a node's transactions queue for long, the [Limiter] executes short pipelines shard by shard for a while. That
//     has a lower peak throughput, but does not collapse under overload.
//
// A joined stage logs its values twice and executes its commands twice. It fails as a whole if one of its shards is
// unavailable. Writes with request ids cannot be joined, so they take a round for each switch of shards.
//
// # Concurrency
//
// A Sequence and a [Limiter] are pure state machines. One goroutine at a time may use each.
package pipeline
