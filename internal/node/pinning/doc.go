// Package pinning takes the snapshots that let a read of several shards, such as KEYS or DBSIZE, see one instant.
// Otherwise a key that moves between shards would be seen twice or not at all. A listing can take minutes, so it must
// not lock the shards, and the engine has no snapshots at a past index. The client's node sends two rounds to all
// leaders:
//
//  1. Pin. The leader keeps an engine snapshot of a state without prepared participants.
//  2. Confirm. After all have pinned, each leader checks by a strong read that its keys are unchanged.
//
// All pinned states were then current at one instant, and each transaction is in all of them or in none. The listing
// reads the pins while writes continue. Keys expire by one time in all shards.
//
// A pin lives in the leader's memory, for 30 s after its last use. If it is lost, a command starts again. So does an
// HTTP listing that has sent nothing yet. A longer one continues without the snapshot and reports that, because an
// export must survive a change of leader.
//
// # Holds
//
// The first attempt delays nothing. If a shard was written, the next one has a hold: from the pin to the confirmation,
// leaders queue writes and refuse new participants. Steps of open transactions pass. A hold ends after 250 ms, doubling
// to 1 s in later attempts, and before a write would miss its deadline. Searches use the same holds to pause
// cross-shard transactions: see package gather.
//
//   - A node takes one snapshot at a time, for all callers that wait. After a hold that has failed or delayed a write,
//     it rests for twice the attempt's duration for each node of the cluster, at most 2 s. So writers keep most of the
//     time.
//   - Holds overlap instead of waiting for each other, which could deadlock. A backup has a freeze of its own, of which
//     a shard has one at a time, because it may make writes miss their deadlines.
//   - A standby pins between two cuts of its primary, without a hold.
//
// # Callers
//
// SCAN and RANDOMKEY first run without a snapshot. They are repeated on one only if the scan was complete in one call,
// or no key was found. Likewise, a range takes none if one request to one shard completes its response.
//
// Scripts and transactions may write what they have listed, so a snapshot is not enough. Package executor watches each
// listed shard as a whole, and validates at the commit that no command has written to it. After a conflict it reserves
// those shards, or takes a snapshot if the request has used no key.
//
// # Trade-offs
//
// A listing takes two more round trips. Under writes it also pauses them for about one commit, and the cross-shard
// transactions that it refuses are retried. That does not suit applications with a high write rate that list keys in
// their request path. But validating by a second listing never succeeds under steady writes, and a transaction that
// locks all shards would make each DBSIZE write to all logs.
//
// # Concurrency
//
// Any goroutine may use a [Service] or a [Snapshot]. One goroutine of the service takes snapshots for all callers that
// wait. Each snapshot has another, which renews and releases its pins.
package pinning
