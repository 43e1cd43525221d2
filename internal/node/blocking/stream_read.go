package blocking

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// streamRead is the [attempter] for XREAD and XREADGROUP.
type streamRead struct {
	hub   *Hub
	batch *router.Batch
	read  *stream.SpreadRead
}

func (s *streamRead) after(i int) string { return string(s.read.After(i)) }

// attempt tries an XREAD or XREADGROUP on several slots once without blocking: it reads one snapshot of the streams,
// and joins their replies into the command's. An empty result is conclusive for other waiting clients only if it cannot
// be stale, that is, for XREADGROUP or a strong read.
func (s *streamRead) attempt(ctx context.Context, _ bool) (conclusive bool) {
	if !s.learnLastIDs(ctx) {
		return false
	}
	call := &s.batch.Calls[0]
	execute := s.hub.readSnapshot
	if call.Operation.Writes() {
		execute = s.hub.executeAtomically
	}
	replies, served := execute(ctx, s.batch, s.read.Reads())
	call.Reply, call.ServedByShard = s.read.Join(replies), served
	return call.Operation.Writes() || s.batch.Read.Level == katakv.LevelStrong
}

// learnLastIDs fetches each stream's last id if the command needs it: a blocking XREAD to resolve $, and XREADGROUP to
// know after which id to wait. It returns false after it has set an error reply.
func (s *streamRead) learnLastIDs(ctx context.Context) bool {
	questions := s.read.AskLastIDs()
	if len(questions) == 0 {
		return true
	}
	call := &s.batch.Calls[0]
	// A new entry wakes all XREAD clients of a stream, and they return together. So untraced strong reads of the same
	// streams share one query.
	var answers []command.Reply
	switch {
	case call.Operation.Writes():
		answers, _, _ = s.hub.executeEach(ctx, s.batch, questions)
	case s.batch.Read.Level != katakv.LevelStrong || s.batch.Journey != nil || s.batch.Provisional != nil:
		answers, _ = s.hub.readSnapshot(ctx, s.batch, questions)
	default:
		answers = s.hub.lastIDs.do(&call.Operation, func() []command.Reply {
			// Other clients depend on these reads, so this client's disconnection must not cancel them.
			replies, _ := s.hub.readSnapshot(context.WithoutCancel(ctx), &router.Batch{Mode: router.Forward}, questions)
			return replies
		})
	}
	if err := s.read.Learn(answers); err != nil {
		call.Reply = command.ErrorReply(err)
		return false
	}
	call.Operation = s.read.Whole()
	return true
}
