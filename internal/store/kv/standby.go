package kv

import (
	"bytes"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// standbyRecord is how far a shard of a standby cluster has applied the changes of its primary. The entry that applies
// changes also writes the record, and a split copies it to the new shard:
//
//	following (0 or 1), batch, step, stale (uvarints), then sweep to the end
type standbyRecord struct {
	// following keeps the shard from deleting expired data: the primary may have extended its TTL.
	following bool
	position  internode.StandbyPosition
	// stale is the index at which the latest base copy began; zero if its slots were empty. sweep is the engine key
	// from which the search for stale keys continues.
	stale katakv.Index
	sweep []byte
}

func (s *standbyRecord) encode() []byte {
	data := layout.AppendFlag(nil, s.following)
	data = layout.AppendUvarints(data, s.position.Batch, s.position.Step, uint64(s.stale))
	return append(data, s.sweep...)
}

// standby returns the shard's replication state as a standby, including writes that are not applied yet. It returns the
// zero value if the shard has never replicated from a primary cluster.
func (v *view) standby(shard katakv.ShardID) (s standbyRecord) {
	data, found := v.raw(layout.MetaKey(shard, layout.SubStandby))
	if !found {
		return s
	}
	const most = 1<<63 - 1
	r := codec.Decoder{Data: data}
	s.following = r.Uvarint(1) == 1
	s.position = internode.StandbyPosition{Batch: r.Uvarint(most), Step: r.Uvarint(most)}
	s.stale = katakv.Index(r.Uvarint(most))
	if s.sweep = bytes.Clone(r.Data); r.Failed {
		v.fail(fmt.Errorf("corrupt standby record of %d bytes", len(data)), "read the replication position")
	}
	return s
}

// ApplyStandby implements [internode.StandbyShard]. It applies the shard's share of a batch of changes from the primary
// cluster, and replies with the position that the shard has reached. The position is stored in the same Raft entry as
// the changes, and steps up to it are skipped, so a request may be repeated. It stops early if the entry gets large;
// the sender then continues from the position.
func (it internodeTx) ApplyStandby(a internode.StandbyApply) command.Reply {
	t := it.tx
	if !t.ownsSlot(a.Slots.First) {
		return command.Reply{}
	}
	e, s := t.eval, t.read.view.standby(t.shard.shard)
	// Batch 0 only queries the position. An old batch, or one that was made for other slots, changes nothing either.
	if a.Batch == 0 || a.Batch < s.position.Batch || a.Slots != *t.shard.meta.Slots {
		return internode.StandbyApplied{Slots: *t.shard.meta.Slots, Position: s.position}.Reply()
	}
	t.write.allowRollback()
	if a.Batch > s.position.Batch {
		s.following, s.position, s.sweep = !a.Promote, internode.StandbyPosition{Batch: a.Batch}, nil
	}
	applier := standbyApplier{view: &t.read.view, keys: it, feeds: e.settings.Feeds, notifies: e.settings.Events != 0}
	for len(a.Steps) > 0 && t.refusal == nil {
		number, step, err := a.Take()
		if err != nil {
			t.refuse(katakv.Errorf(katakv.CodeInvalid, "%v", err))
		}
		if err != nil || number <= s.position.Step {
			continue
		}
		if !applier.applyStep(&step, &s) {
			break
		}
		if s.position.Step = number; e.Full() || e.pending.bytes > largeEntryBytes {
			break
		}
	}
	e.pending.set(layout.MetaKey(t.shard.shard, layout.SubStandby), s.encode())
	e.pending.raiseLevel(layout.LevelStandbyState)
	return internode.StandbyApplied{Slots: a.Slots, Position: s.position}.Reply()
}

// standbyApplier applies the steps of one batch from the primary cluster.
type standbyApplier struct {
	*view
	keys interface {
		ApplyPatch(p *patch.Patch) katakv.Revision
		deleteIfStale(engineKey []byte, stale katakv.Index, lastDatabase uint8)
	}
	feeds    []cdc.FeedStream
	notifies bool // clients may have subscribed to key events
}

// applyStep applies one replication step from the primary cluster, as far as it concerns the shard's slots. A step is a
// patch, or the beginning or end of a base copy. It returns false if the step is unfinished, and must be sent again.
func (a *standbyApplier) applyStep(step *internode.StandbyStep, s *standbyRecord) (finished bool) {
	own := *a.meta.Slots
	slots := slot.Range{First: max(step.Slots.First, own.First), Last: min(step.Slots.Last, own.Last)}
	switch {
	case !slots.Valid():
	case step.Kind == internode.StandbyPatch:
		a.applyPatch(step.Data, slots)
	case step.Kind == internode.StandbyBeginCopy:
		// Existing keys count as stale until the copy overwrites them, which gives them a revision after this index.
		if s.stale, s.sweep = 0, nil; a.hasRecords(slots) {
			s.stale = a.pending.index
		}
	case s.stale != 0:
		// The copy has ended, so keys that are still stale do not exist on the primary. Data[0] is the highest database
		// that was copied.
		s.sweep = a.deleteStale(slots, s, step.Data[0])
		return s.sweep == nil
	}
	return true
}

func (a *standbyApplier) hasRecords(slots slot.Range) (found bool) {
	for _, span := range layout.RecordSpans(slots) {
		found = found || a.unapplied(span).Key() != nil || a.storesAny(span)
	}
	return found
}

// deleteStale runs after a base copy from the primary cluster. It deletes a bounded batch of the keys that the copy has
// not written, which it recognizes by a revision at or before the index s.stale. It returns the engine key from which
// to continue, or nil at the end. Loaded scripts, and CDC streams that this cluster fills itself, stay.
func (a *standbyApplier) deleteStale(slots slot.Range, s *standbyRecord, lastDatabase uint8) (next []byte) {
	keys, size := 0, 0
	for _, span := range layout.RecordSpans(slots) {
		if bytes.Compare(s.sweep, span.Start) > 0 {
			span.Start = s.sweep
		}
		if next != nil || bytes.Compare(span.Start, span.End) >= 0 {
			continue
		}
		a.fail(a.reader.Scan(span, func(at, value []byte) bool {
			if keys >= maxBriefKeys || size > maxBriefBytes || keys > 0 && a.pending.bytes > largeEntryBytes {
				next = bytes.Clone(at)
				return false
			}
			keys, size = keys+1, size+len(value)
			if r, err := layout.DecodeRecord(value); err != nil || r.Revision.Index() <= s.stale {
				a.keys.deleteIfStale(bytes.Clone(at), s.stale, lastDatabase)
			}
			return a.refusal == nil
		}), "delete stale keys")
	}
	return next
}

// deleteIfStale deletes the record under the engine key at if a base copy from the primary cluster has not written it:
// its revision is at or before the index stale, or it is damaged. It spares what the copy does not cover: loaded
// scripts, this cluster's own CDC streams, and the databases above lastDatabase except that of the index definitions.
func (it internodeTx) deleteIfStale(at []byte, stale katakv.Index, lastDatabase uint8) {
	t := it.tx
	database, key, err := layout.SplitRecordKey(at)
	t.fail(err, "delete stale keys")
	if err != nil || database > lastDatabase && database != slot.Indexes || database == slot.Scripts ||
		cdc.FeedStreamOf(t.eval.settings.Feeds, database, key) != nil {
		return
	}
	t.database, t.read.last = database, found{}
	// The caller has scanned only the engine. This lookup also sees writes of the copy that are not applied yet.
	if f := t.read.lookupEvenDamaged(key); f.damage != nil || f.stored && f.record.Revision.Index() <= stale {
		t.write.Delete(key)
	}
}

// applyPatch applies an encoded patch from the primary cluster. A flush is limited to the given slots. A CDC stream
// that this cluster fills with its own changes stays as it is. If clients subscribe to keyspace events, the change is
// reported as a generic del or restore.
func (a *standbyApplier) applyPatch(data []byte, slots slot.Range) {
	p, err := patch.Parse(data)
	switch {
	case err != nil:
		a.refuse(katakv.Errorf(katakv.CodeInvalid, "%v", err))
		return
	case p.Kind == patch.KindFlush:
		p.Slots = slots
	case cdc.FeedStreamOf(a.feeds, p.DB, p.Key) != nil:
		return
	case !a.notifies:
	case p.Kind == patch.KindDelete:
		p.Events = []patch.Event{{Class: keyevent.Generic, Name: "del"}}
	default:
		p.Events = []patch.Event{{Class: keyevent.Generic, Name: "restore"}}
	}
	a.keys.ApplyPatch(&p)
}
