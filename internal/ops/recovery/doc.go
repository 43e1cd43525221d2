// Package recovery decides how a cluster continues after its shards have lost the majority of their disks: from which
// surviving replica each shard continues, what may be lost, and what the first map of the new cluster is.
//
//	inspect   each surviving data directory gives a [Report]
//	decide    [Decide] makes a [Plan] from all reports. It names the losses; an operator has to accept them by name
//	apply     each surviving directory is changed as the plan says
//
// The same reports always give the same plan, so a lost plan can be made again.
//
// # Choosing survivors
//
//   - For each shard, the log with the highest last term, then index, wins: it has every committed entry that any
//     survivor has. All of it counts, since nobody can tell what was committed.
//   - The newest cluster map of any node is used, so the meta shard needs no survivor.
//   - A replica from before a split can continue as the new shard. If the split was committed, no log without it ends
//     as late. If not, the new shard never ran.
//   - Each shard begins with one voter, because it is hard to prove that a second survivor is close enough.
//
// Recovery is offline: all nodes must stop, even if only a few shards are lost. The new state is built beside the old
// one, and replacing the file IDENTITY commits it.
//
// # The new cluster
//
// The plan creates another cluster. Its id is derived from the old id and the reports. Nodes of different clusters do
// not talk to each other, so a disk that is found later cannot take part, and session tokens of the old cluster are
// refused. Replicas get new ids. Indexes and epochs continue far above those of the survivors, so a lost revision or
// epoch never gets another meaning.
//
// # Concurrency
//
// All functions are pure and work on plain data.
//
// # Left to others
//
// Package survivor handles data directories, cmd/katakv asks the operator.
package recovery
