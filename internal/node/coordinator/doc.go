// Package coordinator commits transactions whose keys are in several slots: all their commands take effect at one
// moment, or none does. Each shard with some of the keys is a participant, and the coordinator sends its leader a
// prepare. Once all participants have logged theirs, the transaction is committed and the client gets its answer. Then
// the primary participant logs the decision, and all apply their writes.
// docs/decisions/0046-transactions-over-shards.md has the protocol.
//
// Prepares and steps name a shard by its first slot, its home, which stays with it when it is split.
//
// Transactions of one coordinator that use the same key wait for each other, and those that wait are merged. One that
// loses a conflict with that of another coordinator is repeated with a priority that lets it wait at the shards.
// Under load, transactions on unrelated keys share one attempt as a group, or in a convoy after conflicts.
// If a coordinator is lost, those on the participants' nodes finish what it has begun.
//
// [Coordinator] is a pure state machine: transactions, replies and the time in; requests for slots and finished
// transactions out. The router carries out the requests.
//
// # Concurrency
//
// A Coordinator is plain data: the router that owns it is the only caller.
package coordinator
