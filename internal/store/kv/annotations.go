package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// maxEditsBytes bounds the edits of one entry, which repeat the pushed elements. An entry with more has none, and its
// readers read the changed lists and streams whole.
const maxEditsBytes = 8 << 20

// annotations say what change feeds need to know of an entry, and its effects do not show. Replicas ignore them. All
// numbers are uvarints:
//
//	number of parts  { node  number  shards  first record  end  first range  end }
//	journaled (0 or 1)  { database  slot  creation  revision  incomplete (0 or 1)  length  edits }
type annotations struct {
	parts []appliedPart
	// journaled says that edits has every change of an older list or stream, except those of its expiry.
	journaled bool
	edits     []valueEdits
}

// appliedPart is the part of a cross-shard transaction that has made the effects between two counts.
type appliedPart struct {
	cdc.CrossShard
	from, to effectCount
}

// effectCount is a position in an entry: the number of written records, and that of cleared ranges, before it.
type effectCount struct{ records, ranges int }

// valueEdits is the journal of the change that has given a revision to a list or stream.
type valueEdits struct {
	of       creationID
	revision katakv.Revision
	collection.Journal
}

func (w *writes) count() effectCount {
	n := effectCount{ranges: len(w.cleared)}
	for i := range w.list {
		if isRecordKey(w.list[i].key) {
			n.records++
		}
	}
	return n
}

// annotatePart calls apply, and notes that its effects are those of a part. Later writes do not replace its records.
func (e *Evaluator) annotatePart(p *txn.Part, apply func()) {
	if p.Writers < 2 || !e.shard.meta.History.On() {
		apply()
		return
	}
	d := &e.draft
	part := appliedPart{CrossShard: cdc.CrossShard{ID: p.Transaction, Shards: p.Writers}, from: d.count()}
	apply()
	part.to, d.sealed = d.count(), len(d.list)
	d.annotations.parts = append(d.annotations.parts, part)
}

func (e *Evaluator) journals() bool { return e.Journals && e.FeatureLevel >= feature.Level11 }

// wantsEdits reports whether changes of a record's value are journaled. Readers read a new value whole.
func (t *tx) wantsEdits(r *record) bool {
	return t.writer != nil && t.writer.journals() && r.hasEdits() && r.creation.Index() != t.writer.draft.index
}

func (r *record) hasEdits() bool { return r.dataType().Journaled }

// Journal implements [collection.Journaled].
func (c *elements) Journal() *collection.Journal {
	if c.journal == nil && c.tx.wantsEdits(c.load()) {
		c.journal = &collection.Journal{}
	}
	return c.journal
}

// annotateEdits notes the change that has written a key's record. A nil journal stands for an unknown change.
func (t *tx) annotateEdits(key []byte, r *record, j *collection.Journal) {
	if !t.wantsEdits(r) {
		return
	}
	e := valueEdits{of: creationID{t.database, slot.In(t.database, key), r.creation}, revision: r.revision}
	if e.Incomplete = true; j != nil {
		e.Journal, *j = *j, collection.Journal{}
	}
	a := &t.writer.draft.annotations
	a.edits = append(a.edits, e)
}

// finalAnnotations returns the annotations of the draft, without edits if there is no room for them.
func (e *Evaluator) finalAnnotations() annotations {
	const overhead = 32
	a, size := e.draft.annotations, 0
	for i := range a.edits {
		size += overhead + len(a.edits[i].Edits)
	}
	if a.journaled = e.journals() && size <= maxEditsBytes && e.draft.bytes <= largeEntryBytes; !a.journaled {
		a.edits = nil
	}
	return a
}

// encode returns nil if the annotations say nothing.
func (a *annotations) encode() []byte {
	if len(a.parts) == 0 && !a.journaled {
		return nil
	}
	data := appendUvarints(nil, uint64(len(a.parts)))
	for _, p := range a.parts {
		data = appendUvarints(data, uint64(p.ID.Node), p.ID.Number, uint64(p.Shards),
			uint64(p.from.records), uint64(p.to.records), uint64(p.from.ranges), uint64(p.to.ranges))
	}
	data = appendFlag(data, a.journaled)
	for i := range a.edits {
		e := &a.edits[i]
		data = appendUvarints(data, uint64(e.of.database), uint64(e.of.slot), uint64(e.of.creation), uint64(e.revision))
		data = command.AppendBytes(appendFlag(data, e.Incomplete), e.Edits)
	}
	return data
}

func appendUvarints(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendFlag(dst []byte, set bool) []byte {
	if set {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// decodeAnnotations returns annotations that alias data.
func decodeAnnotations(data []byte) (a annotations, err error) {
	if len(data) == 0 {
		return a, nil
	}
	const any64 = 1<<64 - 1
	r := reader{data: data}
	count := func() int { return int(r.uvarint(katakv.MaxEntryBytes)) }
	for n := count(); n > 0 && !r.failed; n-- {
		var p appliedPart
		p.ID.Node, p.ID.Number, p.Shards = katakv.NodeID(r.uvarint(any64)), r.uvarint(any64), count()
		p.from.records, p.to.records, p.from.ranges, p.to.ranges = count(), count(), count(), count()
		a.parts = append(a.parts, p)
	}
	for a.journaled = r.uvarint(1) == 1; len(r.data) > 0; {
		var e valueEdits
		e.of.database, e.of.slot = uint8(r.uvarint(slot.Followed)), katakv.Slot(r.uvarint(katakv.SlotCount-1))
		e.of.creation, e.revision = katakv.Revision(r.uvarint(any64)), katakv.Revision(r.uvarint(any64))
		e.Incomplete, e.Edits = r.uvarint(1) == 1, r.bytes()
		a.edits = append(a.edits, e)
	}
	if r.failed {
		return a, fmt.Errorf("annotations of an entry in %d bytes", len(data))
	}
	return a, nil
}

// partOf returns the transaction that has made an effect, if any. at must have counted all earlier effects.
func (a *annotations) partOf(at *effectCount, kind effect, key []byte) cdc.CrossShard {
	if kind == effectDeleteRange {
		at.ranges++
	} else if isRecordKey(key) {
		at.records++
	}
	for _, p := range a.parts {
		if kind == effectDeleteRange && p.from.ranges < at.ranges && at.ranges <= p.to.ranges ||
			kind != effectDeleteRange && p.from.records < at.records && at.records <= p.to.records {
			return p.CrossShard
		}
	}
	return cdc.CrossShard{}
}

// editsByValue has the edits of an entry that were not taken yet. It is nil unless the entry is journaled.
type editsByValue map[creationID][]valueEdits

func (a *annotations) byValue() editsByValue {
	if !a.journaled {
		return nil
	}
	all := editsByValue{}
	for _, e := range a.edits {
		all[e.of] = append(all[e.of], e)
	}
	return all
}

// take returns the edits that lead to a record of the entry at index. ok is false if they are not known.
func (all editsByValue) take(index katakv.Index, database uint8, key []byte, r *record) (_ collection.Edits, ok bool) {
	if all == nil || !r.hasEdits() || r.creation.Index() == index {
		return nil, false
	}
	var edits collection.Edits
	of, ok := creationID{database, slot.In(database, key), r.creation}, true
	left := all[of]
	for ; len(left) > 0 && left[0].revision <= r.revision; left = left[1:] {
		edits, ok = append(edits, left[0].Edits...), ok && !left[0].Incomplete
	}
	all[of] = left
	return edits, ok
}

// addEdits gives the draft's edits to its patches, of which the last ones belong to the records.
func (e *Evaluator) addEdits(patches []patch.Patch, records []writtenRecord) {
	all := new(e.finalAnnotations()).byValue()
	for i, w := range records {
		if p := &patches[len(patches)-len(records)+i]; p.Kind == patch.KindUpdate {
			p.Edits, p.HasEdits = all.take(e.draft.index, w.database, w.key, w.record)
		}
	}
}
