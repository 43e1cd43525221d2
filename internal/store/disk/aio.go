package disk

import (
	"os"
	"syscall"
	"unsafe"
)

// blockBytes is the alignment of direct reads and writes. No disk has larger sectors.
const blockBytes = 4096

// alignedBuffer returns memory whose address is a multiple of blockBytes, as direct I/O requires.
func alignedBuffer(bytes int) []byte {
	b := make([]byte, bytes+blockBytes)
	return b[-uintptr(unsafe.Pointer(&b[0]))%blockBytes:][:bytes]
}

// aioQueue is a queue of Linux's asynchronous I/O (io_submit), for whose completions Go's poller can wait.
type aioQueue struct {
	context uintptr
	eventFD int
	file    *os.File        // of eventFD
	raw     syscall.RawConn // of file; becomes readable when a request is completed
}

// request is the kernel's struct iocb.
type request struct {
	number  uint64 // is passed on to the event
	_       uint64 // key and flags of the read or write
	opcode  uint16
	_       int16 // priority
	fd      uint32
	buffer  uint64
	bytes   uint64
	offset  int64
	_       uint64
	flags   uint32
	eventFD uint32
}

// event is the kernel's struct io_event.
type event struct {
	number uint64
	_      uint64 // the request's address
	result int64  // bytes, or a negative error number
	_      int64
}

const (
	opcodeRead, opcodeWrite = 0, 1 // IOCB_CMD_PREAD, IOCB_CMD_PWRITE
	flagEventFD             = 1    // IOCB_FLAG_RESFD
)

func (q *aioQueue) newRequest(opcode uint16) *request {
	return &request{opcode: opcode, flags: flagEventFD, eventFD: uint32(q.eventFD)}
}

// setTarget sets the file, buffer and offset of the request. The kernel gets only the buffer's address, so the caller
// must keep buffer alive until the request is completed.
func (r *request) setTarget(fd int, buffer []byte, offset int64) {
	r.fd, r.offset = uint32(fd), offset
	r.buffer, r.bytes = uint64(uintptr(unsafe.Pointer(&buffer[0]))), uint64(len(buffer))
}
