// Package coordinator commits transactions whose keys are in several slots: all their commands take effect at one
// moment, or none does. Each shard with some of the keys is a participant, and the coordinator sends its leader a
// prepare. Once all participants have logged theirs, the transaction is committed and the client gets its answer. Then
// the primary participant logs the decision, and all apply their writes.
// docs/decisions/0046-transactions-over-shards.md has the protocol.
//
// Prepares and steps name a shard by its first slot, its home, which stays with it when it is split.
//
// Transactions of one coordinator that use the same key wait for each other, and those that wait are merged. One that
// loses a conflict with that of another coordinator is repeated with a priority that lets it wait at the shards. Only
// transactions without conditions are merged. While conflicts are frequent or many keys are in use, all with four keys
// or more are merged into a convoy (convoy.go). If a coordinator is lost, those on the participants' nodes finish what
// it has begun.
//
// [Coordinator] is a pure state machine: transactions, replies and the time in; requests for slots and finished
// transactions out. The router carries out the requests.
//
// # Groups
//
// A transaction writes two log entries per shard, which costs more than its commands. So while four transactions of a
// node are preparing, further ones wait up to one round, and then share one attempt. Shards see an ordinary
// transaction.
//
//   - Members have no common keys, because a shard checks all watched keys first. Those with a request id, a trace,
//     reservations or a scheduled time commit alone.
//   - A group has at most 512 keys or 256 KiB. None forms while conflicts are frequent, since one aborts all members.
//   - An aborted group dissolves, and members that may be the cause retry alone. No client gets another's error.
//   - No group forms while any shard lacks a leader or is splitting, and a late participant aborts its group. Otherwise
//     locks would be held for long in healthy shards.
//   - Each member needs a shard on the primary's nodes, so a node's failure delays only members that need it anyway.
//     Only the primary can abort a group, so if its shard fails, all members wait for its next leader.
//
// Grouping unrelated scripts in one executor lane instead would run them on one CPU. Reusing the effects of a
// participant's trial would gain little, and need a second way to apply it.
//
// # Early apply
//
// Waiting for the primary's decision would start the next transaction on the same keys two rounds later, which limits
// serial clients and job queues. So a coordinator that sees all participants logged in time tells all shards at once.
// The next transaction can share those log entries.
//
//   - Each shard keeps an applied record until the primary has decided. Takeover and restore count it as a logged
//     participant, or they would abort an acknowledged transaction. Records are deleted in batches.
//   - In a busy executor lane, the decision waits up to 2 ms for the next transaction, because a round of its own would
//     slow a serial client down. After a burst, clients of other nodes wait that much longer for its keys. The decision
//     remains a separate request, since backups and splits reject participants.
//   - Merged transactions still wait for the primary. Their clients use that round to join the next merge.
//
// # Concurrency
//
// A Coordinator is plain data: the router that owns it is the only caller.
package coordinator
