package faultfs

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// UnsyncedBytes is how much overwritten data of a file is saved since its last sync.
const UnsyncedBytes = 64 << 20

// unsynced can undo the writes to a file since its last successful sync. It has the file's size at that time, and the
// data that was overwritten since below that size.
//
//	synced size ──────────────┐
//	[ synced ][ overwritten ] │ [ appended        ]
//	            saved in old    undone by the size
type unsynced struct {
	// mu is held during writes, so that a drop cannot interleave with them. The kernel allows one write at a time into
	// a file anyway.
	mu struct {
		sync.Mutex
		unsyncedWrites
	}
}

// unsyncedWrites are the writes since a sync.
type unsyncedWrites struct {
	dirty bool
	size  int64
	old   []extent // oldest first
	bytes int      // of old
	added uint64   // bytes written
}

// extent is overwritten data with its offset.
type extent struct {
	at   int64
	data []byte
}

// write writes data to the backing file fd at offset at. It first saves the file's size and the bytes that it
// overwrites, so that a simulated sync failure can undo the write.
func (u *unsynced) write(fd int, data []byte, at int64) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := u.mu.saveSize(fd); err != nil {
		return 0, err
	}
	if err := u.mu.saveOld(fd, at, len(data)); err != nil {
		return 0, err
	}
	n, err := unix.Pwrite(fd, data, at)
	if n > 0 {
		u.mu.added += uint64(n)
	}
	return n, err
}

// grow calls f, which extends the file fd. It first saves the file's size, so that a simulated sync failure can undo
// the growth.
func (u *unsynced) grow(fd int, f func() error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := u.mu.saveSize(fd); err != nil {
		return err
	}
	return f()
}

// saveSize records the file's size at the first change after a sync, so that a simulated sync failure can truncate the
// file to that size.
func (e *unsyncedWrites) saveSize(fd int) error {
	if e.dirty {
		return nil
	}
	size, err := sizeOf(fd)
	e.dirty, e.size = err == nil, size
	return err
}

// saveOld saves the n bytes at offset at that a write is about to overwrite, so that a simulated sync failure can
// restore them. Bytes beyond the synced size need no copy, since truncation undoes them. At most UnsyncedBytes are
// kept.
func (e *unsyncedWrites) saveOld(fd int, at int64, n int) error {
	n = int(min(int64(n), max(e.size-at, 0)))
	if n == 0 {
		return nil
	}
	old := make([]byte, n)
	n, err := unix.Pread(fd, old, at)
	if err != nil {
		return err
	}
	e.old = append(e.old, extent{at: at, data: old[:n]})
	e.bytes += n
	for e.bytes > UnsyncedBytes { // the oldest data counts as written to the disk already
		e.bytes -= len(e.old[0].data)
		e.old = e.old[1:]
	}
	return nil
}

// sync calls f to sync the file. Data written meanwhile stays unsynced.
func (u *unsynced) sync(f func() error) error {
	u.markSynced()
	return f()
}

// markSynced records that everything written so far is synced.
func (u *unsynced) markSynced() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.unsyncedWrites = unsyncedWrites{}
}

// drop simulates the data loss of a failed sync: it restores the backing file's content and size as of the last
// successful sync. It returns how many written bytes were undone.
func (u *unsynced) drop(fd int) (uint64, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	e := u.mu.unsyncedWrites
	u.mu.unsyncedWrites = unsyncedWrites{}
	if !e.dirty {
		return 0, nil
	}
	f, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", fd), os.O_RDWR, 0) // fd may be open for reading only
	if err != nil {
		return 0, err
	}
	// Newest first, so that a range that was overwritten several times ends up with its oldest content.
	for i := len(e.old) - 1; i >= 0 && err == nil; i-- {
		_, err = f.WriteAt(e.old[i].data, e.old[i].at)
	}
	if err == nil {
		err = f.Truncate(e.size)
	}
	return e.added, errors.Join(err, f.Close())
}

func sizeOf(fd int) (int64, error) {
	var stat unix.Stat_t
	err := unix.Fstat(fd, &stat)
	return stat.Size, err
}
