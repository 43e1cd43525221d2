package spool

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// maxLosses is how often the replies of a batch may get lost, as when a node fails or this node's spool is full. Its
// further replies are then built in memory.
const maxLosses = 2

// Outbox holds the spooled output of one connection. It implements [router.Receiver].
type Outbox struct {
	// Spool is nil if nothing can be spooled.
	Spool *Spool
	// Wanted is the client's encoding.
	Wanted command.Encoding

	claimed  []*buffer // by the ids that Claim has put into the replies
	queue    []segment
	losses   int
	expected int // see Expect
}

// segment is a piece of output: head, followed by body.
type segment struct {
	head []byte
	body *buffer
}

// Encoding implements [router.Receiver].
func (o *Outbox) Encoding() command.Encoding {
	if o.losses >= maxLosses {
		return command.NoEncoding
	}
	return o.Wanted
}

// Claim implements [router.Receiver]. The outbox keeps the replies until they are sent, or until Release.
func (o *Outbox) Claim(calls []router.Call) {
	lost := false
	for i := range calls {
		call := &calls[i]
		var body *buffer
		reply := call.Reply.Spooled()
		switch {
		case reply.Bytes <= 0:
			continue
		case call.Served.Node == o.Spool.cfg.Self(), call.Served.Node == 0: // zero: the cross-shard executor
			body = o.Spool.take(reply.ID)
		case !lost: // each further loss would take another timeout
			body = o.Spool.fetch(call.Served.Node, reply, !call.Operation.Writes())
		}
		if body == nil {
			if call.Operation.Writes() {
				*call.Reply.ForClient() = command.ErrorReply(command.ErrLostResult)
			} else {
				call.Postpone()
			}
			lost = true
			continue
		}
		*call.Reply.ForClient() = o.keep(reply, body)
	}
	if lost {
		o.losses++
	}
}

// keep returns a reply whose id is that of its body in the outbox.
func (o *Outbox) keep(reply command.Spooled, body *buffer) command.Reply {
	reply.ID, o.claimed = command.SpoolID(len(o.claimed)), append(o.claimed, body)
	return reply.Reply()
}

// Absorb replaces a large reply by a claimed one, without a second copy in memory, unless the spool is full.
func (o *Outbox) Absorb(reply *command.Reply) {
	if reply.Kind == command.ReplySpooled || reply.Kind == command.ReplyPublishing || reply.Bytes() < chunkBytes {
		return
	}
	w := o.Spool.NewWriter()
	w.Begin(o.Wanted)
	w.encode(reply)
	if w.flush(); w.failed {
		w.Close(false)
		return
	}
	*reply = o.keep(command.Spooled{Bytes: w.body.size}, w.body)
}

// InUse reports whether the outbox has claimed or lost a reply since Release.
func (o *Outbox) InUse() bool { return len(o.claimed)+o.losses > 0 }

// Queue appends a copy of head to the output, followed by the bytes of a claimed reply.
func (o *Outbox) Queue(head []byte, id command.SpoolID) {
	o.queue = append(o.queue, segment{slices.Clone(head), o.claimed[id]})
}

// HasSpace reports whether n bytes are likely to fit into the spool.
func (o *Outbox) HasSpace(n int) bool { return o.Spool.blocks.hasSpace(n) }

// Spill appends data to the output. It returns false, and appends nothing, if the spool is full.
func (o *Outbox) Spill(data []byte) bool {
	if len(o.queue) == 0 {
		o.queue = append(o.queue, segment{body: o.Spool.newBuffer()})
	}
	return o.queue[len(o.queue)-1].body.write(data) == nil
}

// Len returns the size of the output.
func (o *Outbox) Len() (n int) {
	for _, s := range o.queue {
		n += len(s.head) + s.body.size
	}
	return n
}

// Send passes the output to send, in pieces of about pieceBytes that are valid during the call. After an error the
// client may have a part of a reply, so the connection must end.
func (o *Outbox) Send(pieceBytes int, send func([]byte) error) error {
	space := make([]byte, min(pieceBytes, o.Len()))
	for _, s := range o.queue {
		if err := send(s.head); err != nil {
			return err
		}
		for at := 0; at < s.body.size; at += len(space) {
			piece, err := s.body.read(space, at)
			if err != nil {
				return fmt.Errorf("read a spooled reply: %w", err)
			}
			if err := send(piece); err != nil {
				return err
			}
		}
		s.body.release()
	}
	o.queue = nil
	return nil
}

// Release ends a batch: it drops unsent output, and the claimed replies of reads that had to be repeated.
func (o *Outbox) Release() {
	for _, body := range o.claimed {
		body.release()
	}
	for _, s := range o.queue {
		s.body.release()
	}
	o.claimed, o.queue, o.losses = nil, nil, 0
}
