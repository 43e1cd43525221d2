// Package slowdisk provides a disk with a configurable read latency, like a cloud volume. Programs on it see an
// ordinary ext4 file system and their own page cache:
//
//	ext4 → loop device with direct I/O → FUSE file that delays reads → sparse image file
//
// Concurrent reads wait concurrently. Writes are not delayed, and syncs do not reach the image, so the disk is
// unsuitable for tests of durability.
//
// A helper process serves the disk, so that its blocking system calls do not hold up the goroutines of a load
// generator. The helper is the calling program itself, whose main or TestMain must call [RunIfHelper] first. It ignores
// SIGINT and SIGTERM, and removes the disk when its standard input is closed: by [Disk.Close], or because the caller
// has died.
//
// # Concurrency
//
// Use a Disk from one goroutine at a time. The helper has a goroutine for each request of the kernel.
package slowdisk
