package disk

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// maxDirectBytes is the largest direct write: its data is copied into a buffer that the writer keeps.
const maxDirectBytes = 1 << 20

// SyncedWriter writes to a file and returns when the data is on the disk. Where the kernel supports it, it uses
// asynchronous direct I/O and waits in Go's poller, so that no thread blocks. Go's runtime would notice a blocked
// thread late and start another one. Avoiding that saves a fifth of the CPU time of a small write.
//
// One goroutine at a time uses it. The zero value writes through the page cache.
type SyncedWriter struct {
	// Direct allows writes that bypass the page cache. File systems that wrap the file do not see these writes.
	Direct bool

	file   vfs.File
	queue  *writeQueue // nil until the first file that can be written directly
	direct *directFile // a second descriptor of file; nil if writes go through the page cache
}

// Use switches the writer to a file, such as a new segment of the Raft log, and sets up direct I/O for it if that is
// allowed and supported. Otherwise writes go through the page cache. The file must also be open for reading. The
// caller closes it, but only after the next call of Use or Close.
func (w *SyncedWriter) Use(f vfs.File) {
	w.release()
	w.file = f
	if !w.Direct || f.Fd() == vfs.InvalidFd {
		return
	}
	if w.queue == nil {
		if w.queue = newWriteQueue(); w.queue == nil {
			w.Direct = false // no asynchronous I/O: do not try again for later files
			return
		}
	}
	if w.direct = openDirect(f.Fd(), w.queue); w.direct != nil {
		// Linux caches large writes and reads in large units, and each small unsynced write would dirty a whole one.
		dropCachedPages(f.Fd())
	}
}

// WriteAt writes data at an offset and makes it durable: with one direct write if possible, else with an ordinary
// write and a sync. It may zero the bytes after data in the same block of 4 KiB. After an error the contents of the
// file are unknown.
func (w *SyncedWriter) WriteAt(data []byte, offset int64) error {
	if w.direct != nil && len(data) <= maxDirectBytes {
		if begun, err := w.direct.write(data, offset); begun {
			return err
		}
		w.release() // the kernel refused a direct write: use the page cache from now on
	}
	if err := w.WriteUnsynced(data, offset); err != nil {
		return err
	}
	if err := w.file.SyncData(); err != nil {
		return fmt.Errorf("sync data: %w", err)
	}
	return nil
}

var zeroBlock [blockBytes]byte

// WriteUnsynced is WriteAt through the page cache, without the sync. The caller syncs the file before the next WriteAt.
func (w *SyncedWriter) WriteUnsynced(data []byte, offset int64) error {
	if w.direct != nil {
		w.direct.end = 0 // this write makes the direct writer's copy of the last block stale
		// Before the kernel changes a part of an uncached block, it reads that from the disk. A whole block avoids it.
		if last := (offset + int64(len(data)) - 1) / blockBytes * blockBytes; last >= offset {
			if _, err := w.file.WriteAt(zeroBlock[:], last); err != nil {
				return fmt.Errorf("clear the block at %d: %w", last, err)
			}
		}
	}
	if _, err := w.file.WriteAt(data, offset); err != nil {
		return fmt.Errorf("write %d bytes at %d: %w", len(data), offset, err)
	}
	return nil
}

// ReleaseBuffer frees the memory that the writer keeps for the next write.
func (w *SyncedWriter) ReleaseBuffer() {
	if w.queue != nil {
		w.queue.buffer = nil
	}
}

// Close releases the writer's resources. It does not close the file.
func (w *SyncedWriter) Close() {
	w.release()
	if w.queue != nil {
		w.queue.close()
		w.queue = nil
	}
}

func (w *SyncedWriter) release() {
	if w.direct != nil {
		w.direct.close()
		w.direct = nil
	}
}
