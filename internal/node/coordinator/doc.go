// Package coordinator executes transactions whose keys are in several slots: all their commands take effect at one
// moment, or none does. It divides a transaction into parts, one for each shard, and sends them to the leaders. Once
// all parts are logged the transaction is committed, and the client gets its answer. Then the coordinator makes the
// shards apply their parts. docs/decisions/0046-transactions-over-shards.md has the protocol.
//
// Parts and steps name a shard by its first slot, its home, which stays with it when it is split.
//
// Transactions of one coordinator that use the same key wait for each other, and those that wait are merged. One that
// loses a conflict with that of another coordinator is repeated with a priority that lets it wait at the shards.
// Under load, transactions on unrelated keys share one attempt as a group.
// If a coordinator is lost, those of the nodes that have parts finish what it has begun.
//
// [Coordinator] is a pure state machine: transactions, replies and the time in; requests for slots and finished
// transactions out. The router carries out the requests.
//
// # Concurrency
//
// A Coordinator is plain data: the router that owns it is the only caller.
package coordinator
