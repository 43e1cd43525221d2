package coordinator_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A transaction differs from the first one with its request id only on one shard. The other shard takes it for a retry.
func TestRequestIDThatOneShardKnowsForOtherCommands(t *testing.T) {
	transaction := &coordinator.Transaction{
		Commands:    []command.Operation{command.New("incr", []byte("a")), command.New("incr", []byte("b"))},
		Idempotent:  &command.Idempotent{ID: []byte("id"), Retention: time.Minute},
		RepeatUntil: time.Minute, Deadline: time.Minute,
	}
	recalled := txn.ParticipantAnswer{Outcome: txn.ParticipantRecalled, Replies: []command.Reply{command.IntReply(1)}}
	reused := katakv.Errorf(katakv.CodeReused, "this request id was used for another command")

	c := coordinator.New(1, ownHome)
	c.Start(1, transaction)
	c.Answered(c.Effects().Requests[0], []command.Reply{recalled.Reply(), command.ErrorReply(reused)})
	if transaction.Err != reused {
		t.Errorf("got %v, want %v", transaction.Err, reused)
	}
}
