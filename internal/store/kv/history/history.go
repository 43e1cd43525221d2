package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The history of changes is a second copy of the entries that a shard has applied, for readers that need every change
// in order: archives and restores. Each replica writes it in the same batch as the effects of the entry, in
// [historyBlock]s of many entries. Entries that changed nothing are left out: those of Raft itself, those that were
// made for other slots, and those that change the history.
//
// The log decides when the history begins, what is deleted of it, and when it ends. So it is equal on all replicas, and
// snapshots and audits include it. An entry with flag 16 holds the new first index, or zero to end the history, and the
// epoch of the cluster map that asks for it (uvarints). A third uvarint, if present, is the id of a new timeline. After
// a split, the history of the new shard begins after the entry that made it.

// ErrTrimmed is wrapped by errors about changes that the history does not have any more. A reader then begins again
// from a copy of the shard.
var ErrTrimmed = errors.New("the requested changes were trimmed from the change history")

// ControlEntry returns the payload of the entry that changes the history of a shard with these slots. It switches the
// history on if there is none; otherwise it deletes everything below from. Zero ends the history. epoch is that of the
// leader's cluster map.
func ControlEntry(slots *slot.Range, from katakv.Index, epoch katakv.Epoch) []byte {
	return encodeChange(layout.LevelHistory, slots, from, epoch)
}

// TimelineEntry returns the payload of the entry that starts a timeline, whose id must not be zero. It also switches
// the history on if there is none.
func TimelineEntry(slots *slot.Range, id katakv.TimelineID, epoch katakv.Epoch) []byte {
	return binary.AppendUvarint(encodeChange(layout.LevelTimelines, slots, 1, epoch), uint64(id))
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
// If from is older than the history, the error wraps [ErrTrimmed], and next is the first index that is left, or zero if
// the history has ended. The caller must then discard the visited entries, because some may be missing. r may be an
// engine that is written concurrently. Any replica can serve the read: one that has not applied the index from yet
// returns no changes. The payload is valid only during the call.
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
	if first, err := checkRetained(meta.History, shard, from); err != nil {
		return first, err
	}
	next, size := meta.Applied+1, 0
	err = scanHistory(r, shard, from, func(index katakv.Index, _ uint64, payload []byte) bool {
		// Entries applied since meta was read are left to the next call, which would otherwise deliver them again.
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
		meta, err = layout.ReadMeta(r, shard) // a concurrent trim may have deleted blocks during the scan
	}
	if err != nil {
		return 0, fmt.Errorf("read history of %v: %w", shard, err)
	}
	if first, err := checkRetained(meta.History, shard, from); err != nil {
		return first, err
	}
	return next, nil
}

// checkRetained checks that a shard's change log still has all changes from the index from on. If it does not, the
// error wraps ErrTrimmed, and first is the oldest index that is left, or zero if the change log is disabled.
func checkRetained(h layout.History, shard katakv.ShardID, from katakv.Index) (first katakv.Index, err error) {
	switch {
	case !h.On():
		return 0, fmt.Errorf("the change history of %v is disabled: %w", shard, ErrTrimmed)
	case from < h.From:
		return h.From, fmt.Errorf("the history of %v starts at index %d, after %d: %w", shard, h.From, from, ErrTrimmed)
	}
	return 0, nil
}

// Kept returns the index of the first entry that a shard's change log retains at or after from, and the size of all
// payloads from that entry on. The leader compares this size with the history's limit. first is zero if there is no
// such entry. h is the History in the Meta that r holds.
func Kept(
	r engine.Reader, shard katakv.ShardID, h layout.History, from katakv.Index,
) (first katakv.Index, bytes uint64, err error) {
	err = scanHistory(r, shard, max(from, h.From), func(index katakv.Index, before uint64, _ []byte) bool {
		// Both numbers are running totals, so the first entry gives the size and the others need not be read.
		first, bytes = index, h.Total-before
		return false
	})
	if err != nil {
		return 0, 0, fmt.Errorf("size of the history of %v: %w", shard, err)
	}
	return first, bytes, nil
}

// Fit returns the index below which the leader must trim a shard's change log, so that at most maxBytes of payloads
// remain. The newest entry always remains, however large it is, because readers must have time to read it.
func Fit(r engine.Reader, shard katakv.ShardID, meta *layout.Meta, maxBytes uint64) (from katakv.Index, err error) {
	h := meta.History
	after := sort.Search(int(meta.Applied+1-h.From), func(i int) bool {
		_, bytes, problem := Kept(r, shard, h, h.From+katakv.Index(i))
		err = errors.Join(err, problem)
		return bytes <= maxBytes
	})
	from = h.From + katakv.Index(after)
	// If nothing would remain, the newest entry alone exceeds maxBytes. The search has stopped right after it.
	if first, _, problem := Kept(r, shard, h, from); first == 0 && from > h.From {
		return from - 1, errors.Join(err, problem)
	}
	return from, err
}

// FirstTime returns the time of the first change in a shard's change log at or after the index from, by the clock of
// the shard's leader. The archiver uses it to date the oldest change that it may lack. The result is the zero time if
// there is no such change, or if its entry has no timestamp.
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
