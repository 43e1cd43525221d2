// Package faultfs is a file system that passes everything on to a directory and fails on command, like a disk whose
// syncs fail or hang, or which is full, slow, broken or read-only. The programs that use it are unchanged. The process
// that mounts it serves it over FUSE, and switches the faults while other processes use it.
//
//	disk, err := faultfs.Mount(backing, mountpoint, faultfs.Options{Seed: 1})
//	...
//	defer disk.Unmount()
//	disk.Set(faultfs.Faults{FailSyncs: 1, DropUnsynced: true})
//	...
//	disk.Clear()
//
// # Guarantees
//
//   - A fault applies to every operation that begins after Set has returned. Clear and Set also release hanging syncs.
//     Reads and writes bypass the kernel's page cache, so that the faults apply to each of them.
//   - A successful sync has synced the file or directory in the backing directory.
//   - A sync that fails with Faults.DropUnsynced has lost everything written to that file since its last successful
//     sync, including its size. That is how a kernel behaves that marks pages clean after a failed write: the next sync
//     succeeds and brings nothing back. At most UnsyncedBytes are lost for each file; older data counts as written to
//     the disk already. Names (creations, renames, removals) are never lost.
//   - Locks (flock, fcntl), statfs, fallocate, hard links, renames and syncs of directories work as in the backing
//     directory.
//
// The kernel caches names for a second and attributes not at all. That is correct as long as names in the backing
// directory change only through the mount. After DropUnsynced has shortened a file, an O_APPEND write through an open
// descriptor may write beyond its end; but a program that continues after a failed sync is wrong anyway. The kernel
// holds a file's lock during a sync, so a hanging sync also stops writes to the same file.
//
// The mounting process should hardly use the mount itself, and must not start processes whose program or working
// directory is on it: between fork and exec, Go's runtime may wait for the process that has to answer.
//
// The mount does not survive its process. If that is killed, every user of the mount gets ENOTCONN, and SweepStale
// removes the mount. Package powercut simulates power failures.
//
// # Concurrency
//
// All methods may be called from any goroutine. The library serves requests on goroutines of its own, started by one of
// this package; they end with Unmount, which waits for them.
package faultfs
