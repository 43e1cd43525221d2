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
	// Queries, Origin and Holding are those of [search.View].
	Queries *search.QueryCache
	Origin  *search.Request
	Holding *search.Holding
}

// Scheduler gives CPU time to one task.
type Scheduler interface {
	// Run calls work once the task is scheduled. No lock is held meanwhile.
	Run(work func())
	// GoOn reports whether the answer is still wanted. Within Run, it may pause the task.
	GoOn() bool
}

// Answer runs one search on a shard's leader: it brings the shard's index up to date, searches it, and returns an
// encoded [outcome] for the client's node. If the shard cannot answer yet, the outcome says why, so that the client's
// node can retry. ix is the definition that the task names, or nil if the cluster has none. s.Run waits until the
// scheduler gives the search CPU time.
func Answer(t *Task, ix *schema.Index, indexes *indexer.Indexer, s Scheduler) command.Reply {
	if ix == nil {
		return outcome{kind: undefined}.reply()
	}
	var o outcome
	err := indexes.Read(t.Shard, ix, s.GoOn, func(v *indexer.View, goOn func() bool) (err error) {
		// A document may have expired by the leader's clock but not yet by the time in the log. Omitting it would be
		// unsafe, because the next leader could return it again. So the client's node must first make the shard log its
		// time, and then repeat the search with Clocked set.
		if v.NextExpiry != 0 && v.NextExpiry <= t.Latest && !t.Clocked {
			o = outcome{kind: clockBehind, a: v.NextExpiry, b: t.Latest}
			return nil
		}
		o = outcome{kind: answered, a: int64(v.Slots.First), b: int64(v.Slots.Last)}
		view := search.View{
			Segments: v.Segments, Content: v.Content, MergesPending: v.Pending, Slots: &v.Slots,
			Queries: t.Queries, Origin: t.Origin, Holding: t.Holding,
		}
		s.Run(func() { o.answer, err = search.Answer(t.Message, ix, view, goOn) })
		return err
	})
	// While the index is being built, the shard reports its progress, or its number of keys if FT.INFO accepts that.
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
		// The task has timed out, or this node is stopping. Only the client's node knows whether time is left to retry.
		return Unavailable()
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
