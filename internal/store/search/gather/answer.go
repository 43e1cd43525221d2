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
	// Captured, unless nil, is called once the task has its view of the index. It must not block.
	Captured func()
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
	o, err := read(t, ix, indexes, s)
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

// read searches the index, unless a transaction has overtaken an atomic task.
func read(t *Task, ix *schema.Index, indexes *indexer.Indexer, s Scheduler) (o outcome, err error) {
	var last katakv.Index // of the transactions on the documents
	var first katakv.Slot
	var captured func(katakv.Index)
	if t.Atomic {
		// Only the check that follows the view's snapshot proves anything about the view. This one saves the indexing.
		last, first, err = indexes.LastTransaction(t.Shard, ix)
		if err != nil || last > t.Settled {
			return outcome{kind: overtaken, a: int64(last), b: int64(first)}, err
		}
		if len(t.Message) == 0 {
			return outcome{kind: unchanged, b: int64(first)}, nil
		}
		captured = func(lastInView katakv.Index) {
			last = lastInView
			if t.Captured != nil {
				t.Captured()
			}
		}
	}
	err = indexes.Read(t.Shard, ix, s.GoOn, captured, func(v *indexer.View, goOn func() bool) (err error) {
		if last > t.Settled {
			o = outcome{kind: overtaken, a: int64(last), b: int64(first)}
			return nil
		}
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
	return o, err
}

// countKeys answers FT.INFO while the shard builds the index.
func countKeys(t *Task, ix *schema.Index, indexes *indexer.Indexer, goOn func() bool) (outcome, error) {
	keys, slots, err := indexes.CountKeys(t.Shard, ix, goOn)
	return outcome{kind: answered, a: int64(slots.First), b: int64(slots.Last), answer: search.KeyCount(keys)}, err
}
