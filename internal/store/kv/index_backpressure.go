package kv

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// While a shard's search indexes lag too far behind, an operation that writes an indexed key is rolled back, and waits
// as for a locked key. Only its execution shows which keys a script writes, and of which types they are. A transaction
// participant waits when it is prepared, and never once it is committed. Indexing needs no locks, so these waits form
// no cycle.

// maxLightWrites is how many writes under indexed prefixes may pass during one backlog because they store no document:
// deletions, and writes of other types. The indexer only has to look each of them up.
const maxLightWrites = 1 << 16

// indexBackpressure is the state of the backpressure from search indexes.
type indexBackpressure struct {
	indexed     *dirtykeys.Filter // nil: there is no backpressure
	lightWrites int
}

// backlogLock stands for the backlog where a lock is expected.
var backlogLock = new(locks.Lock)

// SetBacklog makes writes to the indexed keys wait; nil: none wait.
func (e *Evaluator) SetBacklog(indexed *dirtykeys.Filter) {
	if e.backpressure.indexed = indexed; indexed == nil {
		e.backpressure.lightWrites = 0
	}
}

// backlogged reports whether backpressure applies to a key. Expiry and eviction, which have no operation, are exempt.
func (kw *keyWriter) backlogged(key []byte) bool {
	indexed := kw.eval.backpressure.indexed
	return indexed != nil && kw.op != nil && kw.refusal == nil && kw.eval.pending.trial == nil &&
		indexed.Covers(kw.database, key)
}

// mayDirty counts any write of a key, and blocks the operation if that exceeds maxLightWrites.
func (kw *keyWriter) mayDirty(key []byte) bool {
	if !kw.backlogged(key) {
		return true
	}
	if kw.eval.backpressure.lightWrites++; kw.eval.backpressure.lightWrites <= maxLightWrites {
		return true
	}
	kw.locks.block(kw.database, key, backlogLock)
	return false
}

// mayIndex must be called before the record of a collection is written. It blocks the operation if that is a document
// for indexes that lag.
func (kw *keyWriter) mayIndex(key []byte, r *layout.Record) bool {
	if !kw.backlogged(key) || r.ValueType() != command.TypeHash && r.ValueType() != json.ID {
		return true
	}
	kw.locks.block(kw.database, key, backlogLock)
	return false
}
