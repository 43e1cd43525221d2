// Package archive keeps a cluster's changes and copies of its shards in an object store, from which any moment can be
// restored: in a directory that all nodes share, or behind S3's protocol.
//
//	store, err := archive.OpenStore("s3://bucket/prefix?region=eu-west-1")
//	keys, err := archive.ReadKeys(file)                // nil: not encrypted
//	a := archive.New(store, cluster, keys)
//
// # What is in it
//
// All objects of a cluster have names below its id. INDEX, FIRST and LAST are positions in the shard's log, with 20
// digits:
//
//	shard-5/changes/FIRST-LAST     a change object: all changes of the shard from FIRST to LAST
//	shard-5/copy/INDEX/000000 ...  the whole shard after the change at INDEX, as a stream in chunks
//	shard-5/copy/INDEX/done        written last: what the copy holds; see [Copy]
//	shard-5/timelines/ID           the timelines that lead to the one with this id; see [history.Timelines]
//	cuts/TIME                      moments at which all shards can be restored together; see [Cut]
//	verified                       when a moment was last restored as a test; see [Verified]
//
// From feature level 11 on, FIRST-LAST and INDEX are followed by a dot and the id of their timeline. So a cluster that
// was rolled back to a disk snapshot overwrites nothing, and [Archive.Along] selects what belongs together.
//
// Change objects of one timeline may overlap, and then hold the same changes for the shared indexes. Between two that
// neither overlap nor touch, changes are missing.
//
// # How a moment is restored
//
// [Archive.PlanAt] takes the newest cut at or before the moment; for each of its shards the newest copy at or before
// the shard's index, and if there is none, one of the shard that had its slots before; and the changes from there to
// the cut. [Archive.Restore] replays them with [kv.Replay] in an engine of its own, and makes a backup of the result:
//
//	plan, _, err := a.PlanAt(ctx, moment)
//	manifest, err := a.Restore(ctx, plan, dir, archive.RestoreOptions{Fatal: stop})
//	written, err := backup.Restore(ctx, filepath.Join(dir, archive.BackupName), cluster, backup.RestoreOptions{})
//
// # Guarantees
//
//   - An object is there as a whole or not at all.
//   - Each object has a checksum of its name and content. Whatever else a store returns is refused.
//   - With keys, objects are encrypted, and cannot be changed or exchanged without the key. Names, sizes and times stay
//     visible.
//   - No decoder takes more memory than [MaxBodyBytes] and a little, whatever it is given.
//
// # Concurrency
//
// Stores and archives may be used from any goroutine. Their methods block until the store has answered or the context
// ends. A [CutWriter] belongs to one goroutine.
package archive
