// Package powercut is a disk that can lose its power: an ext4 file system of its own, in a file on a loop device,
// mounted at a directory. A power cut makes all processes on it get errors at once, and loses unsynced data exactly as
// ext4 would lose it. Restoring mounts it again, with the recovery of ext4's journal.
//
//	disk, err := powercut.Create(dir, powercut.Options{SizeMiB: 512})
//	...
//	defer disk.Close()
//	// run a node with its data in dir
//	// send SIGKILL to the node
//	err = disk.Cut()      // from now on users of the disk get EIO
//	// wait for the node's end
//	err = disk.Restore()  // its synced data is there
//
// The disk can also be filled (Fill, Free), with the real ENOSPC.
//
// # Guarantees
//
//   - After Cut nothing more reaches the disk. Data synced before is there after Restore. Unsynced data may be there,
//     if the kernel happened to write it. Directory entries that ext4 had not committed are lost.
//   - A sync in progress during Cut may report success although its data is lost, because ext4 drops the transaction
//     while the sync waits for the data. A process that tells others of that success must not survive, as it would not
//     when a machine loses its power: send SIGKILL, call Cut without waiting, then wait for the end of the process. Of
//     624 cuts before the signal 15 lost data that a process had reported as synced, of 681 cuts after it none.
//   - Restore and Close fail while a process uses the disk. Only Close forces anything: it then detaches the mount, and
//     the loop device disappears with its last user. A process with mounts of its own (`ip netns exec`, `unshare
//     --mount`) that was started while the disk was mounted counts as a user.
//   - Cut and the other methods act only on the disk, never on the file system that has its directory.
//   - SweepStale, and the next Create for the same directory, remove what a killed process has left.
//
// Callers start, watch and end the processes. Package faultfs makes single operations fail.
//
// # Concurrency
//
// All methods may be called from any goroutine; they wait for one another. There are no goroutines.
package powercut
