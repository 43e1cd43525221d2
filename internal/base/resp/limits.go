package resp

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

const (
	// MaxInlineBytes bounds an inline command, as in Redis. Only people who type commands use them.
	MaxInlineBytes = 64 << 10

	// ArgBytes is the memory of a parsed argument besides its bytes.
	ArgBytes = 24

	// maxHeaderBytes bounds a line such as "$128\r\n". Every 64-bit number fits.
	maxHeaderBytes = 32

	// minBufferBytes is the first size of a read buffer. A pipeline of sixteen small commands fits, and ten thousand
	// idle connections take 40 MiB.
	minBufferBytes = 4 << 10

	// maxBufferBytes is the size to which a read buffer grows while reads fill it. With more, a system call costs
	// little in comparison with its bytes.
	maxBufferBytes = 64 << 10

	// directBytes is how much of a large bulk string must have arrived, and how much must be missing, before the rest
	// is read directly into its final memory. With less, copying costs less than another read.
	directBytes = 16 << 10

	// defaultMaxSkipBytes is Redis's own limit for a bulk string (proto-max-bulk-len). So what a Redis client may
	// regard as legal is answered with an error instead of a closed connection.
	defaultMaxSkipBytes = 512 << 20

	// maxDeclaredBytes bounds every configured size, so that the sum of two fits into an int on any platform.
	maxDeclaredBytes = 1<<30 - 1

	// maxRetainedBytes is the largest buffer that a Writer keeps after a reset, so that one large reply does not take
	// memory for ever.
	maxRetainedBytes = 64 << 10

	// keptMarks is the number of argument positions up to which a Parser reuses their memory.
	keptMarks = 1 << 10
)

// Limits bounds what a [Parser] accepts. All sizes are in bytes and all are positive and below 1 GiB.
type Limits struct {
	// MaxArgs bounds the arguments of one command, including its name. A command with more is discarded and reported as
	// a [TooLargeError]. If it must exceed MaxSkipBytes, it is a protocol error.
	MaxArgs int
	// MaxBulkBytes bounds one argument. A larger one is discarded and reported as a [TooLargeError].
	MaxBulkBytes int
	// MaxCommandBytes bounds all arguments of one command together, in the same way.
	MaxCommandBytes int
	// MaxSkipBytes bounds the total size of the arguments of a command that is being discarded. Beyond it the command
	// is a protocol error, so that the connection is closed instead of reading on.
	MaxSkipBytes int
}

// DefaultLimits returns the limits of a server with default settings. For a larger value limit, raise MaxBulkBytes.
func DefaultLimits() Limits {
	return Limits{
		MaxArgs:         katakv.MaxCommandArgs,
		MaxBulkBytes:    katakv.DefaultMaxValueBytes,
		MaxCommandBytes: katakv.MaxCommandBytes,
		MaxSkipBytes:    defaultMaxSkipBytes,
	}
}

func (l Limits) check() {
	for _, size := range []int{l.MaxArgs, l.MaxBulkBytes, l.MaxCommandBytes, l.MaxSkipBytes} {
		invariant.Check(size > 0 && size <= maxDeclaredBytes, "limits of the parser out of range: %+v", l)
	}
}

// ReplyLimits bounds what a [ReplyParser] accepts; anything beyond is a [ProtocolError]. All are positive and
// below 2^30.
type ReplyLimits struct {
	// MaxDepth bounds how deep arrays, maps, sets, pushes and attributes nest.
	MaxDepth int
	// MaxElements bounds the elements of all aggregates of one reply together. A map counts two for a pair.
	MaxElements int
	// MaxBulkBytes bounds one bulk string, and a line too.
	MaxBulkBytes int
	// MaxReplyBytes bounds all bulk strings and lines of one reply together.
	MaxReplyBytes int
}

// DefaultReplyLimits returns limits for a client. They allow every reply of KataKV or Redis that fits into memory
// reasonably.
func DefaultReplyLimits() ReplyLimits {
	return ReplyLimits{
		MaxDepth:      160, // JSON.RESP returns the 128 levels of a document
		MaxElements:   4 << 20,
		MaxBulkBytes:  defaultMaxSkipBytes,
		MaxReplyBytes: maxDeclaredBytes,
	}
}

func (l ReplyLimits) check() {
	for _, size := range []int{l.MaxDepth, l.MaxElements, l.MaxBulkBytes, l.MaxReplyBytes} {
		invariant.Check(size > 0 && size <= maxDeclaredBytes, "limits of the reply parser out of range: %+v", l)
	}
}
