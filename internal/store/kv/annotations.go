package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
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
	of       ValueID
	revision katakv.Revision
	collection.Journal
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

// decodeAnnotations returns annotations that alias data.
func decodeAnnotations(data []byte) (a annotations, err error) {
	if len(data) == 0 {
		return a, nil
	}
	const any64 = 1<<64 - 1
	r := Decoder{data: data}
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
type editsByValue map[ValueID][]valueEdits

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
	of, ok := r.valueID(database, slot.In(database, key)), true
	left := all[of]
	for ; len(left) > 0 && left[0].revision <= r.revision; left = left[1:] {
		edits, ok = append(edits, left[0].Edits...), ok && !left[0].Incomplete
	}
	all[of] = left
	return edits, ok
}
