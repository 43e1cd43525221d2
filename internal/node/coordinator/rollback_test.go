package coordinator_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A command may fail only because a condition on another shard does not hold. So its error must not reach the client
// before that shard has checked the condition.
func TestRollbackNamesTheFirstFailure(t *testing.T) {
	failedCommand := command.ErrorReply(rollback.Reason{Operation: 1, Cause: command.ErrNoKey}.Err())
	failedCondition := command.ErrorReply(rollback.Reason{Condition: 1}.Err())
	for name, unchecked := range map[string]command.Reply{
		"conflict":    (&txn.ParticipantAnswer{Outcome: txn.ParticipantConflict}).Reply(),
		"locked key":  (&txn.ParticipantAnswer{Outcome: txn.ParticipantConflict, HasPriority: true}).Reply(),
		"lost answer": command.ErrorReply(errLost),
	} {
		op := command.New("lset", []byte("a"), []byte("0"), []byte("x"))
		op.Ordinal = 1
		transaction := &coordinator.Transaction{
			Commands: []command.Operation{op}, RepeatUntil: time.Minute, Deadline: time.Minute,
			Watched: []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("b"), Ordinal: 1}}},
		}
		c := coordinator.New(1, ownHome)
		c.Start(1, transaction)
		answers := []command.Reply{unchecked, failedCondition} // of the shard of b
		for now := time.Duration(0); now < time.Second && transaction.Err == nil; now += 10 * time.Millisecond {
			c.SetTime(now, now)
			c.Tick()
			for _, r := range c.Effects().Requests {
				if r.Transaction != nil {
					c.Answered(r, []command.Reply{failedCommand, answers[0]})
					answers = answers[1:]
				}
			}
		}
		if err := transaction.Err; err == nil || err.Code != katakv.CodeRolledBack || err.Message != failedCondition.Err.Message {
			t.Errorf("after a %s: got %v, want %v", name, err, failedCondition.Err)
		}
	}
}
