package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The history of changes holds the entries that a shard has applied, once more, for those who need every change in
// order: archives and restores. Each replica writes it in the same batch as the effects of the entry, in
// [historyBlock]s of many entries. Entries that changed nothing are left out: those of Raft itself, those that were
// made for other slots, and those that change the history.
//
// The log decides when the history begins, what is deleted of it, and when it ends. So it is equal on all replicas, and
// snapshots and audits include it. An entry with flag 16 holds the new first index, or zero to end the history, and the
// epoch of the cluster map that asks for it (uvarints). A third uvarint, if present, is the id of a new timeline. After
// a split, the history of the new shard begins behind the entry that made it.

// ErrTrimmed is wrapped by errors about changes that the history does not have any more. A reader then begins again
// from a copy of the shard.
var ErrTrimmed = errors.New("the requested changes were trimmed from the change history")

// ControlEntry returns the payload of the entry that changes the history of a shard with these slots. It switches the
// history on if there is none; otherwise it deletes everything below from. Zero ends the history. epoch is that of the
// leader's cluster map.
func ControlEntry(slots *slot.Range, from katakv.Index, epoch katakv.Epoch) []byte {
	return encodeChange(feature.ChangeLog, slots, from, epoch)
}

// TimelineEntry returns the payload of the entry that starts a timeline, whose id must not be zero. It also switches
// the history on if there is none.
func TimelineEntry(slots *slot.Range, id katakv.TimelineID, epoch katakv.Epoch) []byte {
	return binary.AppendUvarint(encodeChange(feature.Timelines, slots, 1, epoch), uint64(id))
}

func encodeChange(level katakv.FeatureLevel, slots *slot.Range, from katakv.Index, epoch katakv.Epoch) []byte {
	head := layout.Entry{Level: byte(level), Flags: layout.EntrySlots | layout.EntryHistory, Slots: slots}
	return binary.AppendUvarint(binary.AppendUvarint(layout.AppendEntryHead(nil, &head), uint64(from)), uint64(epoch))
}

// IsControlEntry reports whether an entry's payload changes the history, and no data.
func IsControlEntry(data []byte) bool {
	return len(data) > 2 && data[0] == layout.EntryVersion && data[2]&layout.EntryHistory != 0
}

// Read calls visit for each change of a shard from an index on, in order, with the payload of its log entry. It
// stops when visit returns false, or after maxBytes of payloads. next is where to continue. It may lie beyond the last
// entry that was visited, since not all entries change something.
//
// If from is older than the history, the error wraps [ErrTrimmed], and next is the first index that is left, or
// zero if the history has ended. Then forget what was visited: entries may be missing. r may be an engine to which
// others write meanwhile. Any replica will do: one that has not come as far as from yet has no changes. The payload is
// valid only during the call.
func Read(
	r engine.Reader, shard katakv.ShardID, from katakv.Index, maxBytes int,
	visit func(index katakv.Index, payload []byte) bool,
) (next katakv.Index, err error) {
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		return 0, fmt.Errorf("read history: %w", err)
	}
	if from > meta.Applied {
		return from, nil
	}
	if first, err := holds(meta.History, shard, from); err != nil {
		return first, err
	}
	next, size := meta.Applied+1, 0
	err = scanHistory(r, shard, from, func(index katakv.Index, _ uint64, payload []byte) bool {
		if index > meta.Applied {
			return false
		}
		size += len(payload)
		if !visit(index, payload) || size >= maxBytes {
			next = index + 1
			return false
		}
		return true
	})
	if err == nil {
		meta, err = layout.ReadMeta(r, shard) // it may have been trimmed meanwhile
	}
	if err != nil {
		return 0, fmt.Errorf("read history of %v: %w", shard, err)
	}
	if first, err := holds(meta.History, shard, from); err != nil {
		return first, err
	}
	return next, nil
}

// holds returns an error that wraps ErrTrimmed, and the first index that is left, if the history of a shard begins
// behind an index.
func holds(h layout.History, shard katakv.ShardID, from katakv.Index) (first katakv.Index, err error) {
	switch {
	case !h.On():
		return 0, fmt.Errorf("the change history of %v is disabled: %w", shard, ErrTrimmed)
	case from < h.From:
		return h.From, fmt.Errorf("the history of %v starts at index %d, after %d: %w", shard, h.From, from, ErrTrimmed)
	}
	return 0, nil
}

// Kept returns the first entry of a shard's history at or behind an index, and the size of all payloads from
// there on. Without any entry there, first is zero. h is the History in the Meta that r holds.
func Kept(
	r engine.Reader, shard katakv.ShardID, h layout.History, from katakv.Index,
) (first katakv.Index, bytes uint64, err error) {
	err = scanHistory(r, shard, max(from, h.From), func(index katakv.Index, before uint64, _ []byte) bool {
		first, bytes = index, h.Total-before
		return false
	})
	if err != nil {
		return 0, 0, fmt.Errorf("size of the history of %v: %w", shard, err)
	}
	return first, bytes, nil
}

// Fit returns the lowest index from which on a shard's history has at most maxBytes of payloads, or only its
// last entry, which readers must have time to read, however large it is.
func Fit(r engine.Reader, shard katakv.ShardID, meta *layout.Meta, maxBytes uint64) (from katakv.Index, err error) {
	h := meta.History
	after := sort.Search(int(meta.Applied+1-h.From), func(i int) bool {
		_, bytes, problem := Kept(r, shard, h, h.From+katakv.Index(i))
		err = errors.Join(err, problem)
		return bytes <= maxBytes
	})
	from = h.From + katakv.Index(after)
	if first, _, problem := Kept(r, shard, h, from); first == 0 && from > h.From {
		return from - 1, errors.Join(err, problem)
	}
	return from, err
}

// FirstTime returns when the first change was made that the history of a shard has from an index on, by the clock of
// the shard's leader. The zero time stands for none, or for an unknown one.
func FirstTime(r engine.Reader, shard katakv.ShardID, from katakv.Index) (made time.Time, err error) {
	var damaged error
	_, err = Read(r, shard, from, 1, func(_ katakv.Index, payload []byte) bool {
		head, err := layout.DecodeEntry(payload)
		if damaged = err; err == nil && head.Stamp.Clock != 0 {
			made = time.UnixMilli(head.Stamp.Clock)
		}
		return false
	})
	return made, cmp.Or(err, damaged)
}
