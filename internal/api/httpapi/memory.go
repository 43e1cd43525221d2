package httpapi

import (
	"bufio"
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/command"
)

var errNoMemory = katakv.Exhaustedf("this node is busy with large values: try again later, or ask another node")

// share is what one request holds of the node's memory.
type share struct {
	input, reply account.Reservation
	// bodyBytes is the declared length of the body, which decides its place in the queue for input.
	bodyBytes int
	patience  time.Duration
}

func (a *API) newShare() share {
	memory := a.config.Memory
	return share{input: memory.Input.Reserve(), reply: memory.Replies.Reserve(), patience: a.config.MemoryWait}
}

// holdInput sets the memory for the request's body and what is made of it, and waits for its turn if necessary. It
// returns false if the wait times out or ctx ends.
func (s *share) holdInput(ctx context.Context, bytes int) bool {
	weight := max(bytes, s.bodyBytes)
	return s.input.ResizeWeighted(ctx, max(bytes-account.FreeBytes, 0), weight, s.patience) == nil
}

// holdReply is holdInput for the part of the response that is in memory.
func (s *share) holdReply(ctx context.Context, bytes int) bool {
	return s.reply.Resize(ctx, s.replyCharge(bytes), s.patience) == nil
}

// holdRead runs a read, and reserves the memory of its reply. If it must wait for that, the reply takes no memory
// meanwhile, and is read again.
func (s *share) holdRead(ctx context.Context, read func() *command.Reply) (*command.Reply, *Problem) {
	reply := read()
	size := responseBytes(reply)
	if s.reply.TryResize(s.replyCharge(size)) {
		return reply, nil
	}
	*reply = command.Reply{}
	if !s.holdReply(ctx, size) {
		return nil, problemOf(errNoMemory)
	}
	reply = read()
	s.keepReply(reply) // the data may have changed
	return reply, nil
}

// keepReply charges a reply that cannot be dropped, even if that exceeds the budget.
func (s *share) keepReply(reply *command.Reply) { s.reply.Force(s.replyCharge(responseBytes(reply))) }

// responseBytes returns the memory for sending a reply: the reply itself, the decoded form of its elements, and the
// buffer of [exchange.newWriter].
func responseBytes(reply *command.Reply) int {
	const decodedBytes = 32
	size := reply.Bytes()
	return size + len(reply.Array)*decodedBytes + bufferBytes(size)
}

// bufferBytes returns the size of the buffer for encoding so many bytes.
func bufferBytes(bytes int) int { return min(max(bytes/2, minLineBufferBytes), lineBufferBytes) }

// newWriter returns a buffered writer for a response, whose size follows the reservation for its reply.
func (x *exchange) newWriter(held *share) *bufio.Writer {
	return bufio.NewWriterSize(connectionWriter{x}, bufferBytes(held.reply.Bytes()))
}

// replyCharge is at most the whole budget, so that a larger reply can still be sent, alone.
func (s *share) replyCharge(bytes int) int {
	return min(max(bytes-account.FreeBytes, 0), s.reply.Limit())
}

func (s *share) release() {
	s.input.Release()
	s.reply.Release()
}
