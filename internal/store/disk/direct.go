package disk

import (
	"fmt"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// directFile writes to one file with direct I/O (O_DIRECT). It can write only whole blocks, so it keeps the
// contents of the block in which the last write ended.
type directFile struct {
	fd    int
	queue *writeQueue
	// block has the bytes of the file before end, from the start of their block on. end is where the last write ended;
	// 0 if block is not valid.
	block [blockBytes]byte
	end   int64
}

// openDirect opens the file of fd a second time, for writes that bypass the page cache and are durable on completion
// (O_DIRECT, O_DSYNC). It returns nil if the file system is not known to do these without blocking a thread, or if a
// trial read of one block fails. The caller then uses ordinary writes and syncs.
func openDirect(fd uintptr, q *writeQueue) *directFile {
	again, ok := reopenDirect(fd, unix.O_RDWR|unix.O_DSYNC)
	if !ok {
		return nil
	}
	d := &directFile{fd: again, queue: q}
	if !d.load(0) { // fails on a disk that needs larger blocks
		d.close()
		return nil
	}
	return d
}

func (d *directFile) close() { _ = unix.Close(d.fd) } // everything is synced

// load reads the block at an aligned offset into d.block, and reports whether it got all of it. It reads through the
// queue's buffer, because direct I/O needs aligned memory.
func (d *directFile) load(offset int64) bool {
	n, err := unix.Pread(d.fd, d.queue.reserve(blockBytes), offset)
	if err != nil || n != blockBytes {
		return false
	}
	copy(d.block[:], d.queue.reserve(blockBytes))
	return true
}

// write writes data at an offset with direct I/O, and returns when it is durable. begun is false if the write could
// not be started. The file is then unchanged, and the caller can fall back to an ordinary write.
//
// Direct I/O writes only whole blocks. So the data is preceded by the existing bytes of its first block, and padded
// with zeros to the end of its last block.
func (d *directFile) write(data []byte, offset int64) (begun bool, err error) {
	before := int(offset % blockBytes)
	start := offset - int64(before)
	if before > 0 && d.end != offset && !d.load(start) {
		return false, nil
	}
	end := before + len(data)
	buf := d.queue.reserve((end + blockBytes - 1) / blockBytes * blockBytes)
	copy(buf, d.block[:before])
	copy(buf[before:], data)
	clear(buf[end:])
	if begun, err = d.queue.write(d.fd, buf, start); !begun || err != nil {
		return begun, err
	}
	// Keep the last, partial block, so that an append need not read it back from the disk.
	d.end = offset + int64(len(data))
	copy(d.block[:], buf[end/blockBytes*blockBytes:end])
	return true, nil
}

// writeQueue does one direct write at a time.
type writeQueue struct {
	*aioQueue
	poll   func(uintptr) bool // pollCompletion
	buffer []byte             // aligned to blockBytes

	requests [1]*request
	events   [1]event
	errno    syscall.Errno
}

// newWriteQueue returns a queue for one asynchronous write at a time, or nil if the kernel does not provide
// asynchronous I/O.
func newWriteQueue() *writeQueue {
	aio := newAIOQueue(1)
	if aio == nil {
		return nil
	}
	q := &writeQueue{aioQueue: aio, requests: [1]*request{aio.newRequest(opcodeWrite)}}
	q.poll = q.pollCompletion // bound once, to avoid an allocation for each write
	return q
}

// reserve returns the first bytes of the queue's buffer, which it enlarges if necessary.
func (q *writeQueue) reserve(bytes int) []byte {
	if len(q.buffer) < bytes {
		q.buffer = alignedBuffer(2 * bytes)
	}
	return q.buffer[:bytes]
}

// write submits one asynchronous direct write of data, which is in the queue's buffer, and waits in Go's poller until
// it is durable. begun is false if the kernel rejected the request, which then changed nothing. The write includes
// its sync, so any later failure is a [SyncError]: the contents of the file are unknown.
func (q *writeQueue) write(fd int, data []byte, offset int64) (begun bool, err error) {
	q.requests[0].setTarget(fd, data, offset)
	if q.submit(q.requests[:]) == 0 {
		return false, nil
	}
	if err := q.raw.Read(q.poll); err != nil {
		return true, &SyncError{fmt.Errorf("wait for the disk: %w", err)}
	}
	if q.errno != 0 {
		return true, &SyncError{fmt.Errorf("wait for the disk: %w", q.errno)}
	}
	return true, checkResult(q.events[0].result, len(data), offset)
}

// pollCompletion reads the completion event of the write. It returns false if the write is not completed yet.
func (q *writeQueue) pollCompletion(uintptr) bool {
	var n int
	n, q.errno = q.completed(q.events[:])
	return n == 1 || q.errno != 0
}

// checkResult converts the result of an asynchronous write, a byte count or a negated errno, into an error. The write
// includes its sync, so any failure, even a short write, is a [SyncError] and must not be retried.
func checkResult(result int64, bytes int, offset int64) error {
	cause := io.ErrShortWrite
	switch {
	case result == int64(bytes):
		return nil
	case result < 0:
		cause = syscall.Errno(-result)
	}
	return &SyncError{fmt.Errorf("write %d bytes at %d: %w", bytes, offset, cause)}
}
