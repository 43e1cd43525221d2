package kv

import (
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// maxEditsBytes bounds the edits of one entry, which repeat the pushed elements. An entry with more has none, and its
// readers read the changed lists and streams whole.
const maxEditsBytes = 8 << 20

// count returns how many records the pending entry has written and how many ranges it has flushed so far. Annotations
// for CDC use these numbers as a position in the entry.
func (w *writes) count() logical.EffectCount {
	n := logical.EffectCount{Ranges: len(w.cleared)}
	for i := range w.list {
		if layout.IsRecordKey(w.list[i].Key) {
			n.Records++
		}
	}
	return n
}

// annotateParticipant calls apply, which applies a participant of a cross-shard transaction, and annotates the
// resulting effects with the transaction's id. Later writes of the entry are appended instead of replacing these
// records, so that CDC attributes each change to its transaction. No annotation is needed if the transaction writes to
// only one shard, or the change log is off.
func (e *Evaluator) annotateParticipant(p *txn.Participant, apply func()) {
	if p.Writers < 2 || !e.shard.meta.History.On() {
		apply()
		return
	}
	d := &e.pending
	a := logical.AppliedParticipant{CrossShard: cdc.CrossShard{ID: p.Transaction, Shards: p.Writers}, From: d.count()}
	d.sealed = len(d.list) // a record that replaced an earlier one would lie before a.From
	apply()
	a.To, d.sealed = d.count(), len(d.list)
	d.annotations.Participants = append(d.annotations.Participants, a)
}

// wantsEdits reports whether changes of a record's elements are journaled for CDC. A value that the pending entry has
// created needs no journal, because CDC reads it whole.
func (e *Evaluator) wantsEdits(r *layout.Record) bool {
	return e.settings.Journals && r.HasEdits() && r.Creation.Index() != e.pending.index
}

// Journal implements [collection.Journaled].
func (c *elements) Journal() *collection.Journal {
	if c.journal == nil && c.read.mode != modeRead && c.write.eval.wantsEdits(c.load()) {
		c.journal = &collection.Journal{}
	}
	return c.journal
}

// annotateEdits attaches the element-level edits of a list or stream to the pending entry, so that CDC can report them
// without reading the whole value. r is the key's new record. The edits are moved out of the journal j. A nil j stands
// for an unknown change, which is marked as incomplete.
func (e *Evaluator) annotateEdits(database uint8, key []byte, r *layout.Record, j *collection.Journal) {
	if !e.wantsEdits(r) {
		return
	}
	edits := logical.ValueEdits{Of: r.ValueID(database, slot.In(database, key)), Revision: r.Revision}
	if edits.Incomplete = true; j != nil {
		edits.Journal, *j = *j, collection.Journal{}
	}
	a := &e.pending.annotations
	a.Edits = append(a.Edits, edits)
}

// finalAnnotations returns the CDC annotations of the pending entry. It drops the element-level edits if they or the
// entry are too large. CDC then reads the changed lists and streams whole.
func (e *Evaluator) finalAnnotations() logical.Annotations {
	const overhead = 32
	a, size := e.pending.annotations, 0
	for i := range a.Edits {
		size += overhead + len(a.Edits[i].Edits)
	}
	if a.Journaled = e.settings.Journals && size <= maxEditsBytes && e.pending.bytes <= largeEntryBytes; !a.Journaled {
		a.Edits = nil
	}
	return a
}
