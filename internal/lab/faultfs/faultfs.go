package faultfs

import "time"

// Options configure a mount.
type Options struct {
	// Seed determines the random delays.
	Seed uint64
}

// Faults are the faults to inject. The zero value is none.
type Faults struct {
	// Within restricts the faults to this directory, relative to the mount point: "node-1/data". Empty means
	// everything. An open file without a name is in no directory.
	Within string

	// FailSyncs is how many calls of fsync and fdatasync, on files or directories, fail with EIO; Forever means all.
	FailSyncs int
	// DropUnsynced makes a failed sync lose everything written since the last successful sync of the file.
	DropUnsynced bool
	// NoDirSyncs makes syncs of directories fail with EINVAL, as on file systems that lack them. It ignores Within.
	NoDirSyncs bool
	// SyncDelay is added to each sync, and a random duration up to SyncJitter.
	SyncDelay, SyncJitter time.Duration
	// StallSyncs makes syncs hang until the next Set, Clear or Unmount; then they continue with the new faults. A
	// process can still be killed meanwhile.
	StallSyncs bool

	// FailWrites and FailReads are how many writes and reads fail with EIO; Forever means all.
	FailWrites, FailReads int
	// WriteDelay is added to each write.
	WriteDelay time.Duration

	// Full makes writes and allocations fail with ENOSPC after FullAfterBytes more bytes. The write that reaches the
	// limit is short. Then creating files and directories fails too. Overwriting counts as well, as on a disk that
	// writes everything to a new place.
	Full           bool
	FullAfterBytes int64
	// ShowFull makes statfs report the space that is left before Full. Otherwise the disk becomes full without a
	// warning.
	ShowFull bool

	// ReadOnly makes all changes fail with EROFS, including syncs.
	ReadOnly bool
}

// Forever is a count in Faults that means every time.
const Forever = -1

// Counters count the operations since the mount, and their results.
type Counters struct {
	Reads, Writes, Syncs, DirSyncs         uint64 // requested; Syncs are those of files
	ReadBytes, WrittenBytes                uint64 // done
	FailedReads, FailedWrites, FailedSyncs uint64 // failed with EIO by a fault
	NoSpace, Refused                       uint64 // failed with ENOSPC and EROFS by a fault
	Stalled                                uint64 // syncs that hang now
	DroppedBytes                           uint64 // by DropUnsynced
}

// Set replaces the current faults.
func (f *FS) Set(faults Faults) { f.state.set(faults) }

// Clear ends all faults.
func (f *FS) Clear() { f.state.set(Faults{}) }

// Faults returns the current faults, with their remaining counts and bytes.
func (f *FS) Faults() Faults { return f.state.get() }

// Counters returns the counts so far.
func (f *FS) Counters() Counters { return f.state.counters() }

// Dir returns the mount point.
func (f *FS) Dir() string { return f.dir }
