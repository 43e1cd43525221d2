// Package backup writes all keys of a cluster into a directory, checks such a directory, and writes its keys into
// another cluster. It implements `katakv backup`, `katakv restore` and, with [ExportRDB], `katakv export FILE`.
//
//	manifest, err := backup.Save(ctx, dir, source, backup.SaveOptions{})
//	manifest, damaged, err := backup.Verify(ctx, dir, nil)
//	written, err := backup.Restore(ctx, dir, target, backup.RestoreOptions{Progress: file})
//
// The leaders pin one consistent snapshot of all shards, and each node sends its share with [SendSnapshot]. The
// state that is rebuilt from an archive comes from [SendSome]. The directory has one file for each shard, which
// consists of frames (frame.go), and a manifest that is written last (manifest.go).
//
// # Guarantees
//
//   - Each shard is as it was at one index of its log, and together the files cover every slot exactly once. [Save]
//     compares the slots of all views, and starts again if a shard was split in between.
//   - If [Manifest.Consistent] is set, these indexes were current at the same instant, and no transaction was open.
//   - A directory with a manifest is a complete backup, durably on the disk. One without is an interrupted backup.
//   - A change of any byte of a file is detected before the data is used.
//   - An interrupted [Restore] continues where it was. It may write some keys twice, which changes nothing.
//   - A collection becomes visible with its last chunk, and only if all earlier chunks were written.
//   - Memory is bounded by the largest values, whatever the size of the cluster.
//
// The caller provides the connections to nodes, and shows the progress.
//
// # Concurrency
//
// All functions block until their goroutines have ended, and may be called from any goroutine. [Save] locks its
// directory, so that only one process uses it.
//
//	goroutine   owner     receives                         ends
//	receiver    Save      the stream of one node           with the stream, or at the first failure
//	receiver    ExportRDB the same                         the same
//	reader      Restore   the frames of all files          at their end, or at the first failure
//	sender      Restore   frames, from the reader          when there are no more
package backup
