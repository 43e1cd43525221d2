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

// Annotations say what change feeds need to know of an entry, and its effects do not show. Replicas ignore them. All
// numbers are uvarints:
//
//	number of participants  { node  number  shards  first record  end  first range  end }
//	journaled (0 or 1)  { database  slot  creation  revision  incomplete (0 or 1)  length  edits }
type Annotations struct {
	Participants []AppliedParticipant
	// Journaled says that edits has every change of an older list or stream, except those of its expiry.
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

// Encode returns nil if the annotations say nothing.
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

// decodeAnnotations returns annotations that alias data.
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

// transactionOf returns the transaction that has made an effect, if any. at must have counted all earlier effects.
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

// editsByValue has the edits of an entry that were not taken yet. It is nil unless the entry is journaled.
type editsByValue map[layout.ValueID][]ValueEdits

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

// take returns the edits that lead to a record of the entry at index. ok is false if they are not known.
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
