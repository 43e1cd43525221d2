package logical

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Annotations hold the facts about an entry that CDC needs but cannot derive from the effects. Replicas ignore them.
// All numbers are uvarints:
//
//	number of participants  { node  number  shards  first record  end  first range  end }
//	journaled (0 or 1)  { database  slot  creation  revision  incomplete (0 or 1)  length  edits }
type Annotations struct {
	Participants []AppliedParticipant
	// Journaled says that Edits has every change of the lists and streams that existed before the entry, except changes
	// of their expiry.
	Journaled bool
	Edits     []ValueEdits
}

// AppliedParticipant is the participant of a cross-shard transaction that has made the effects between two counts.
type AppliedParticipant struct {
	cdc.CrossShard
	From, To EffectCount
}

// EffectCount is a position in an entry: the number of written records, and that of cleared ranges, before it.
type EffectCount struct{ Records, Ranges int }

// ValueEdits is the journal of the change that has given a revision to a list or stream.
type ValueEdits struct {
	Of       layout.ValueID
	Revision katakv.Revision
	collection.Journal
}

// Encode returns the annotations as they are stored in the header of a log entry, for CDC: which cross-shard
// transaction has made which effects, and the edits of lists and streams. It returns nil if there is nothing to store.
func (a *Annotations) Encode() []byte {
	if len(a.Participants) == 0 && !a.Journaled {
		return nil
	}
	data := layout.AppendUvarints(nil, uint64(len(a.Participants)))
	for _, p := range a.Participants {
		data = layout.AppendUvarints(data, uint64(p.ID.Node), p.ID.Number, uint64(p.Shards),
			uint64(p.From.Records), uint64(p.To.Records), uint64(p.From.Ranges), uint64(p.To.Ranges))
	}
	data = layout.AppendFlag(data, a.Journaled)
	for i := range a.Edits {
		e := &a.Edits[i]
		data = layout.AppendUvarints(data, uint64(e.Of.Database), uint64(e.Of.Slot), uint64(e.Of.Creation),
			uint64(e.Revision))
		data = command.AppendBytes(layout.AppendFlag(data, e.Incomplete), e.Edits)
	}
	return data
}

// decodeAnnotations decodes the CDC annotations of a log entry, which [Annotations.Encode] has written. The result
// aliases data. The edits have no count: they continue to the end of data.
func decodeAnnotations(data []byte) (a Annotations, err error) {
	if len(data) == 0 {
		return a, nil
	}
	const any64 = 1<<64 - 1
	r := codec.Decoder{Data: data}
	count := func() int { return int(r.Uvarint(katakv.MaxEntryBytes)) }
	for n := count(); n > 0 && !r.Failed; n-- {
		var p AppliedParticipant
		p.ID.Node, p.ID.Number, p.Shards = katakv.NodeID(r.Uvarint(any64)), r.Uvarint(any64), count()
		p.From.Records, p.To.Records, p.From.Ranges, p.To.Ranges = count(), count(), count(), count()
		a.Participants = append(a.Participants, p)
	}
	for a.Journaled = r.Uvarint(1) == 1; len(r.Data) > 0; {
		var e ValueEdits
		e.Of.Database, e.Of.Slot = uint8(r.Uvarint(slot.Indexes)), katakv.Slot(r.Uvarint(katakv.SlotCount-1))
		e.Of.Creation, e.Revision = katakv.Revision(r.Uvarint(any64)), katakv.Revision(r.Uvarint(any64))
		e.Incomplete, e.Edits = r.Uvarint(1) == 1, r.Bytes()
		a.Edits = append(a.Edits, e)
	}
	if r.Failed {
		return a, fmt.Errorf("malformed entry annotations of %d bytes", len(data))
	}
	return a, nil
}

// transactionOf returns the cross-shard transaction that has made an effect, for its CDC event, or the zero value. The
// annotations identify a participant's effects by position, with separate counts for records and range deletions. So it
// must be called for every effect of the entry, in order: each call advances the counts in at.
func (a *Annotations) transactionOf(at *EffectCount, kind layout.Effect, key []byte) cdc.CrossShard {
	if kind == layout.EffectDeleteRange {
		at.Ranges++
	} else if layout.IsRecordKey(key) {
		at.Records++
	}
	for _, p := range a.Participants {
		if kind == layout.EffectDeleteRange && p.From.Ranges < at.Ranges && at.Ranges <= p.To.Ranges ||
			kind != layout.EffectDeleteRange && p.From.Records < at.Records && at.Records <= p.To.Records {
			return p.CrossShard
		}
	}
	return cdc.CrossShard{}
}

// editsByValue has the edits of an entry's lists and streams that no event or patch has consumed yet. It is nil unless
// the entry is journaled.
type editsByValue map[layout.ValueID][]ValueEdits

// byValue groups the element-level edits of an entry by list or stream, in order, so that each CDC event or patch can
// take those of its key. It returns nil if the entry does not record edits.
func (a *Annotations) byValue() editsByValue {
	if !a.Journaled {
		return nil
	}
	all := editsByValue{}
	for _, e := range a.Edits {
		all[e.Of] = append(all[e.Of], e)
	}
	return all
}

// take removes and returns the journaled edits of a list or stream up to the record r, which the entry at index writes.
// With them, a CDC consumer can repeat the change without reading the whole value. Later edits stay for the key's next
// record in the same entry. ok is false if the edits are missing or incomplete, or if the entry has created the value.
func (all editsByValue) take(
	index katakv.Index, database uint8, key []byte, r *layout.Record,
) (_ collection.Edits, ok bool) {
	if all == nil || !r.HasEdits() || r.Creation.Index() == index {
		return nil, false
	}
	var edits collection.Edits
	of, ok := r.ValueID(database, slot.In(database, key)), true
	left := all[of]
	for ; len(left) > 0 && left[0].Revision <= r.Revision; left = left[1:] {
		edits, ok = append(edits, left[0].Edits...), ok && !left[0].Incomplete
	}
	all[of] = left
	return edits, ok
}
