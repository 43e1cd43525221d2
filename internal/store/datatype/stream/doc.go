// Package stream is the stream type. A stream is stored in a [collection.Store]: entries, which are ordered
// by their ids, and the groups of consumers that share them. The commands are in commands.go and cmd_*.go.
//
// XADD must log little and read nothing, and neither it nor XACK may get slower as a stream grows. Entries are packed
// into blocks of up to maxBlock bytes, without repeated field names. Larger blocks log more, and save almost no space
// (BenchmarkStreamAdd). The last block lies in the head, which is in the record of the key, so that most additions
// write only that record. Each other block is a subkey, whose name has its last id and its number of entries. So a
// search takes one step, and trimming need not read what it removes. An addition logs half a block on average besides
// its entry, and deleting an entry rewrites its block.
//
// Each group is a subkey, into which up to 16 consumers and 100 pending entries are packed. More pending entries lie in
// two lists, by id and by consumer, 32 per subkey. A subkey for each would log fewer bytes, but deliver more slowly,
// and leave a tombstone for each acknowledgment. A group's subkeys share a unique prefix, so one range deletion removes
// it. An empty read records the consumer's last-seen time only once a second.
//
// # Concurrency
//
// None: a Store belongs to the one command that uses it.
package stream
