package gather

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Task is a search that has passed the read barrier of a shard on this node.
type Task struct {
	internode.Search
	Shard katakv.ShardID
	// Latest is the highest time that the shard's clock may have reached at the barrier.
	Latest int64
	// Queries and Origin are those of [search.View].
	Queries *search.QueryCache
	Origin  *search.Request
}

// Scheduler gives CPU time to one task.
type Scheduler interface {
	// Run calls work once the task is scheduled. No lock is held meanwhile.
	Run(work func())
	// GoOn reports whether the answer is still wanted. Within Run, it may pause the task.
	GoOn() bool
}

// Answer returns the reply to a task. ix is the definition that the task names, or nil if the cluster has none.
func Answer(t *Task, ix *schema.Index, indexes *indexer.Indexer, s Scheduler) command.Reply {
	if ix == nil {
		return outcome{kind: undefined}.reply()
	}
	var o outcome
	err := indexes.Read(t.Shard, ix, s.GoOn, func(v *indexer.View, goOn func() bool) (err error) {
		// A document expires only by a time in the log, or else the next leader could return it again.
		if v.NextExpiry != 0 && v.NextExpiry <= t.Latest && !t.Clocked {
			o = outcome{kind: clockBehind, a: v.NextExpiry, b: t.Latest}
			return nil
		}
		o = outcome{kind: answered, a: int64(v.Slots.First), b: int64(v.Slots.Last)}
		view := search.View{
			Segments: v.Segments, Content: v.Content, MergesPending: v.Pending, Slots: &v.Slots,
			Queries: t.Queries, Origin: t.Origin,
		}
		s.Run(func() { o.answer, err = search.Answer(t.Message, ix, view, goOn) })
		return err
	})
	if b, ok := errors.AsType[*indexer.BuildingError](err); ok {
		if !search.AcceptsKeyCount(t.Message) {
			return outcome{kind: building, a: int64(b.Progress * progressUnits)}.reply()
		}
		s.Run(func() { o, err = countKeys(t, ix, indexes, s.GoOn) })
	}
	if err == nil {
		return o.reply()
	}
	switch refusal, ok := errors.AsType[*katakv.Error](err); {
	case !s.GoOn():
		return Unavailable() // the client's node knows whether time is left, as it is when this node stops
	case ok && refusal.Code == katakv.CodeTryAgain:
		return outcome{kind: unavailable, answer: []byte(refusal.Message)}.reply()
	case ok:
		return command.ErrorReply(refusal)
	}
	return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "search %v: %v", t.Shard, err))
}

// countKeys answers FT.INFO while the shard builds the index.
func countKeys(t *Task, ix *schema.Index, indexes *indexer.Indexer, goOn func() bool) (outcome, error) {
	keys, slots, err := indexes.CountKeys(t.Shard, ix, goOn)
	return outcome{kind: answered, a: int64(slots.First), b: int64(slots.Last), answer: search.KeyCount(keys)}, err
}
