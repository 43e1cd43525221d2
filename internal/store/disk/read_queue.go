package disk

import (
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/invariant"
)

const (
	// queuedReads is how many reads a ReadQueue has under way; further ones wait. It keeps a fast SSD busy.
	queuedReads = 256

	// maxBatchReads is how many reads are submitted together at most. The disk would be idle while more are collected.
	maxBatchReads = 16

	// smallQueuedBytes is the size of most buffers. largeReads of them have maxQueuedBytes, for a whole collection. A
	// larger read takes little CPU time per byte anyway.
	smallQueuedBytes, maxQueuedBytes, largeReads = 4 * blockBytes, 16 * blockBytes, 32
)

// ReadQueue does the small reads of many goroutines with direct I/O, bypassing the page cache. It submits concurrent
// reads with one system call, and no thread blocks. That takes less CPU time than a read that misses the page cache.
//
// The zero value is ready for use, and allocates no kernel resources before its first read.
type ReadQueue struct {
	starting sync.Once
	aio      *aioQueue // nil if the kernel gives none
	reads    []queuedRead
	// small and large have the reads that are not under way, by the size of their buffers.
	small, large chan *queuedRead
	delivering   sync.WaitGroup
	submitted    atomic.Int64

	mu      sync.Mutex
	batch   [maxBatchReads]*request // not submitted yet
	batched int
}

// queuedRead holds the request and buffer of one read in flight. Its index in ReadQueue.reads is the number of its
// request.
type queuedRead struct {
	request *request
	buffer  []byte
	result  chan int64 // as in an event
}

// start initializes the queue on first use. It sets up asynchronous I/O, preallocates a pool of requests with aligned
// buffers, and starts the goroutine that delivers results. The pool bounds the reads in flight. Each request carries
// its index, which the kernel returns on completion. Without asynchronous I/O, q.aio stays nil.
func (q *ReadQueue) start() {
	if q.aio = newAIOQueue(queuedReads); q.aio == nil {
		return
	}
	q.reads = make([]queuedRead, queuedReads)
	q.small, q.large = make(chan *queuedRead, queuedReads-largeReads), make(chan *queuedRead, largeReads)
	buffers := alignedBuffer((queuedReads-largeReads)*smallQueuedBytes + largeReads*maxQueuedBytes)
	for i := range q.reads {
		free, bytes := q.small, smallQueuedBytes
		if i < largeReads {
			free, bytes = q.large, maxQueuedBytes
		}
		r := &q.reads[i]
		r.request, r.result = q.aio.newRequest(opcodeRead), make(chan int64, 1)
		r.request.number, r.buffer, buffers = uint64(i), buffers[:bytes], buffers[bytes:]
		free <- r
	}
	q.delivering.Go(q.deliver)
}

// Close releases the queue. No read may be under way, or follow.
func (q *ReadQueue) Close() {
	if q.aio != nil {
		q.aio.close()
		q.delivering.Wait()
	}
}

// Reads returns how many reads the kernel has accepted.
func (q *ReadQueue) Reads() int64 { return q.submitted.Load() }

// deliver is the queue's goroutine. It collects the results of completed asynchronous reads and sends each to the
// goroutine that waits for it. Go's poller runs the callback whenever the kernel signals a completion. The callback
// always returns false to keep waiting, so Read returns only when the queue is closed.
func (q *ReadQueue) deliver() {
	events := make([]event, queuedReads)
	_ = q.aio.raw.Read(func(uintptr) bool {
		n, errno := q.aio.completed(events)
		invariant.Check(errno == 0, "ask for completed reads: %v", errno)
		for _, e := range events[:n] {
			q.reads[e.number].result <- e.result
		}
		return false
	})
}

// submit passes a read request to the kernel, batched with those of other goroutines to save system calls. The
// goroutine that begins a batch yields once, so that others can add their requests, and then submits the batch. A
// goroutine that fills the batch submits it at once. The result arrives on the request's channel.
func (q *ReadQueue) submit(r *request) {
	q.mu.Lock()
	q.batch[q.batched] = r
	q.batched++
	if q.batched == 1 {
		q.mu.Unlock()
		runtime.Gosched()
		q.mu.Lock()
	} else if q.batched < maxBatchReads {
		q.mu.Unlock()
		return
	}
	batch, n := q.batch, q.batched
	q.batched = 0
	q.mu.Unlock()
	if n == 0 { // another goroutine has submitted the batch during the yield
		return
	}
	taken := q.aio.submit(batch[:n])
	q.submitted.Add(int64(taken))
	// Rejected requests get no completion event. Fail them here, so that their goroutines fall back to ordinary
	// reads.
	for _, refused := range batch[taken:n] {
		q.reads[refused.number].result <- -int64(unix.EAGAIN)
	}
}

// QueuedFile is a file that is read through a ReadQueue.
type QueuedFile struct {
	queue *ReadQueue
	fd    int
}

// Open opens the file of fd a second time, for direct reads through the queue, and starts the queue on first use. It
// returns nil if the kernel or the file system does not support such reads. The caller then uses ordinary ones.
func (q *ReadQueue) Open(fd uintptr) *QueuedFile {
	again, ok := reopenDirect(fd, unix.O_RDONLY)
	if !ok {
		return nil
	}
	f := &QueuedFile{queue: q, fd: again}
	if q.starting.Do(q.start); q.aio == nil {
		f.Close()
		return nil
	}
	return f
}

// Close closes the second descriptor.
func (f *QueuedFile) Close() { _ = unix.Close(f.fd) } // it was only read

// TryReadAt fills p with the bytes at an offset, using an asynchronous direct read that blocks only the goroutine.
// Direct I/O must be aligned, so it reads whole blocks into a pooled buffer and copies the wanted bytes.
//
// It returns false if p is empty or too large, the file ends too early, or the read fails. The caller then does an
// ordinary read, which returns the bytes or the error.
func (f *QueuedFile) TryReadAt(p []byte, offset int64) bool {
	before := int(offset % blockBytes)
	end := before + len(p)
	if len(p) == 0 || end > maxQueuedBytes {
		return false
	}
	free := f.queue.small
	if end > smallQueuedBytes {
		free = f.queue.large
	}
	r := <-free
	defer func() { free <- r }()
	r.request.setTarget(f.fd, r.buffer[:(end+blockBytes-1)/blockBytes*blockBytes], offset-int64(before))
	f.queue.submit(r.request)
	if <-r.result < int64(end) {
		return false
	}
	copy(p, r.buffer[before:])
	return true
}
