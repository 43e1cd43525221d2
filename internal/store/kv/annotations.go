package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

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
	of       layout.ValueID
	revision katakv.Revision
	collection.Journal
}

// encode returns nil if the annotations say nothing.
func (a *annotations) encode() []byte {
	if len(a.parts) == 0 && !a.journaled {
		return nil
	}
	data := layout.AppendUvarints(nil, uint64(len(a.parts)))
	for _, p := range a.parts {
		data = layout.AppendUvarints(data, uint64(p.ID.Node), p.ID.Number, uint64(p.Shards),
			uint64(p.from.records), uint64(p.to.records), uint64(p.from.ranges), uint64(p.to.ranges))
	}
	data = layout.AppendFlag(data, a.journaled)
	for i := range a.edits {
		e := &a.edits[i]
		data = layout.AppendUvarints(data, uint64(e.of.Database), uint64(e.of.Slot), uint64(e.of.Creation), uint64(e.revision))
		data = command.AppendBytes(layout.AppendFlag(data, e.Incomplete), e.Edits)
	}
	return data
}

// decodeAnnotations returns annotations that alias data.
func decodeAnnotations(data []byte) (a annotations, err error) {
	if len(data) == 0 {
		return a, nil
	}
	const any64 = 1<<64 - 1
	r := layout.Decoder{Data: data}
	count := func() int { return int(r.Uvarint(katakv.MaxEntryBytes)) }
	for n := count(); n > 0 && !r.Failed; n-- {
		var p appliedPart
		p.ID.Node, p.ID.Number, p.Shards = katakv.NodeID(r.Uvarint(any64)), r.Uvarint(any64), count()
		p.from.records, p.to.records, p.from.ranges, p.to.ranges = count(), count(), count(), count()
		a.parts = append(a.parts, p)
	}
	for a.journaled = r.Uvarint(1) == 1; len(r.Data) > 0; {
		var e valueEdits
		e.of.Database, e.of.Slot = uint8(r.Uvarint(slot.Followed)), katakv.Slot(r.Uvarint(katakv.SlotCount-1))
		e.of.Creation, e.revision = katakv.Revision(r.Uvarint(any64)), katakv.Revision(r.Uvarint(any64))
		e.Incomplete, e.Edits = r.Uvarint(1) == 1, r.Bytes()
		a.edits = append(a.edits, e)
	}
	if r.Failed {
		return a, fmt.Errorf("annotations of an entry in %d bytes", len(data))
	}
	return a, nil
}

// partOf returns the transaction that has made an effect, if any. at must have counted all earlier effects.
func (a *annotations) partOf(at *effectCount, kind layout.Effect, key []byte) cdc.CrossShard {
	if kind == layout.EffectDeleteRange {
		at.ranges++
	} else if layout.IsRecordKey(key) {
		at.records++
	}
	for _, p := range a.parts {
		if kind == layout.EffectDeleteRange && p.from.ranges < at.ranges && at.ranges <= p.to.ranges ||
			kind != layout.EffectDeleteRange && p.from.records < at.records && at.records <= p.to.records {
			return p.CrossShard
		}
	}
	return cdc.CrossShard{}
}

// editsByValue has the edits of an entry that were not taken yet. It is nil unless the entry is journaled.
type editsByValue map[layout.ValueID][]valueEdits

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
func (all editsByValue) take(index katakv.Index, database uint8, key []byte, r *layout.Record) (_ collection.Edits, ok bool) {
	if all == nil || !r.HasEdits() || r.Creation.Index() == index {
		return nil, false
	}
	var edits collection.Edits
	of, ok := r.ValueID(database, slot.In(database, key)), true
	left := all[of]
	for ; len(left) > 0 && left[0].revision <= r.Revision; left = left[1:] {
		edits, ok = append(edits, left[0].Edits...), ok && !left[0].Incomplete
	}
	all[of] = left
	return edits, ok
}
