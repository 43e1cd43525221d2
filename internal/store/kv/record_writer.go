package kv

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// recordWriter adds records to the pending entry, together with their subkeys and expiry markers.
type recordWriter struct {
	*view
	// extraKeys caches for each slot whether there may be subkeys or expiry markers, which have to be deleted with
	// their records. In other slots, a record is replaced without reading the old one.
	extraKeys []uint8
	// searchFailed is set if a search for them has failed in the pending entry, so that a warm-up must repeat it.
	// assumesExtraKeys spares other warm-ups the search, whose result they would forget.
	searchFailed, assumesExtraKeys bool
}

const (
	extraKeysUnknown = iota
	extraKeysNearby  // unknown, and the slot's block has some
	extraKeysNone
	extraKeysSome
)

// extraKeysBlock is how many adjacent slots are searched at once. A search opens four iterators, which costs as much as
// many writes. A larger block would pass too many deleted keys in one step.
const extraKeysBlock = 64

// mayHaveExtraKeys reports whether a slot may have subkeys or expiry markers. If it has none, SET can overwrite a
// record without reading the old one. The answer is cached. Searches are expensive, so the first one covers a block of
// adjacent slots, and a single slot is searched only if its block has such keys, and the core may wait for the disk.
func (w *recordWriter) mayHaveExtraKeys(s katakv.Slot) bool {
	if w.assumesExtraKeys {
		return true
	}
	at := w.extraKeysAt(s)
	if *at == extraKeysUnknown {
		first, owned := s-s%extraKeysBlock, w.meta.Slots
		block := slot.Range{First: max(first, owned.First), Last: min(first+extraKeysBlock-1, owned.Last)}
		w.searchExtraKeys(block, extraKeysNearby)
	}
	// The commit of a participant reads the old record instead, which its trial run has brought into memory.
	mayWaitForDisk := w.waiting == nil && w.pending.trial == nil
	if *at == extraKeysNearby && mayWaitForDisk {
		w.searchExtraKeys(slot.Range{First: s, Last: s}, extraKeysSome)
	}
	return *at != extraKeysNone
}

// searchExtraKeys searches the engine for subkeys and expiry markers in a range of slots, in all databases, and caches
// the result for each slot: ifFound if there are any, else extraKeysNone.
func (w *recordWriter) searchExtraKeys(slots slot.Range, ifFound uint8) {
	result := uint8(extraKeysNone)
	for _, prefix := range []byte{layout.PrefixSubkey, layout.PrefixExpiry} {
		if w.storesAny(layout.SlotSpan(prefix, slots)) || w.storesAny(layout.SlotSpan(prefix-layout.Capital, slots)) {
			result = ifFound
			break
		}
	}
	if w.failure != nil {
		w.searchFailed = true
		return
	}
	for s := slots.First; s <= slots.Last; s++ {
		if at := w.extraKeysAt(s); *at != extraKeysSome { // keep it: the engine lacks unapplied writes
			*at = result
		}
	}
}

// addsExtraKeys must be called when a subkey or expiry marker is written in a slot.
func (w *recordWriter) addsExtraKeys(s katakv.Slot) {
	if !w.assumesExtraKeys {
		*w.extraKeysAt(s) = extraKeysSome
	}
}

func (w *recordWriter) extraKeysAt(s katakv.Slot) *uint8 {
	if w.extraKeys == nil {
		w.extraKeys = make([]uint8, w.meta.Slots.Len())
	}
	return &w.extraKeys[s-w.meta.Slots.First]
}

// put writes a record and its expiry markers, by which the expiry sweep finds the key and the fields of a hash. A
// partly restored collection gets no marker: it only looks expired, and must not be deleted.
func (w *recordWriter) put(database uint8, key []byte, r layout.Record) {
	if w.pending.setRecord(database, key, r); r.ExpireAt == layout.Unfinished {
		return
	}
	if r.ExpireAt != 0 {
		w.addsExtraKeys(slot.In(database, key))
		w.putExpiryMarker(database, key, &r)
	}
	w.putFieldsMarker(database, key, &r)
}

// putFieldsMarker writes an expiry marker for the next field that expires, unless the whole record expires before.
func (w *recordWriter) putFieldsMarker(database uint8, key []byte, r *layout.Record) {
	at := layout.NextFieldExpiry(r)
	if at == 0 || r.ExpiredAt(at) || command.IsStaging(key) { // its subkeys may be incomplete
		return
	}
	w.pending.set(layout.AppendExpiryKey(nil, database, at, key), []byte{layout.FieldsMarker})
	marker := expiry.Marker{Place: w.placeOf(database, key), At: at, Urgent: r.MayHaveSubkeys()}
	w.pending.expiring = append(w.pending.expiring, marker)
}

// deleteExpiryMarker deletes the expiry marker of a record. expireAt is zero if there is none.
func (w *recordWriter) deleteExpiryMarker(database uint8, key []byte, expireAt int64) {
	if expireAt != 0 {
		w.pending.delete(w.pending.expiryKey(database, expireAt, key))
	}
}

// deleteFieldsMarker deletes the expiry marker for the next field of a hash. Commands leave such markers to the expiry
// sweep, but a standby has no sweep.
func (w *recordWriter) deleteFieldsMarker(database uint8, key []byte, r *layout.Record) {
	if at := layout.NextFieldExpiry(r); r.ExpireAt == 0 || at < r.ExpireAt {
		w.deleteExpiryMarker(database, key, at)
	}
}

// writeChunks writes the chunks of a new long string. The entry keeps value, which must not change. If sparse is set,
// it omits chunks of zeros, and reports whether there were any.
func (w *recordWriter) writeChunks(of layout.ValueID, value []byte, sparse bool) (omitted bool) {
	w.addsExtraKeys(of.Slot)
	for chunk := range slices.Chunk(value, layout.ChunkBytes) {
		omitted = omitted || sparse && layout.IsZero(chunk)
	}
	number := 0
	for chunk := range slices.Chunk(value, layout.ChunkBytes) {
		switch {
		case !omitted:
			w.pending.set(of.ChunkKey(nil, number), chunk)
		case !layout.IsZero(chunk): // a slice of value would keep the zeros alive, which no limit counts
			w.pending.set(of.ChunkKey(nil, number), bytes.Clone(chunk))
		}
		number++
	}
	return omitted
}

// clearDamaged deletes what belongs to a damaged record that is being replaced or deleted. It has to search for the
// expiry marker, which would otherwise delete the next record of the key. Subkeys stay until the database is flushed:
// only the record says which they are, and following a damaged one might delete the subkeys of another key.
func (w *recordWriter) clearDamaged(database uint8, key []byte) {
	span := w.placeOf(database, key).Span(*w.meta.Slots, 0)
	w.fail(w.reader.Scan(span, func(marker, value []byte) bool {
		_, at, of, err := layout.SplitExpiryKey(marker)
		w.fail(err, "look for when a damaged record expires")
		if err == nil && bytes.Equal(of, key) && !layout.IsFieldsMarker(value) {
			w.deleteExpiryMarker(database, key, at)
		}
		return err == nil
	}), "look for when a damaged record expires")
}

// putExpiryMarker writes the expiry marker of a record: the index entry by which the expiry sweep finds the key. Its
// value tells the sweep whether it must delete subkeys too. The marker is also listed in pending.expiring, which
// schedules the sweep of its slot or database once the entry is applied.
func (w *recordWriter) putExpiryMarker(database uint8, key []byte, r *layout.Record) {
	n := layout.Write{Effect: layout.EffectPut, Key: w.pending.expiryKey(database, r.ExpireAt, key)}
	if r.MayHaveSubkeys() {
		n.Value = []byte{layout.SubkeysMarker}
	}
	w.pending.put(n)
	w.pending.expiring = append(w.pending.expiring, expiry.Marker{Place: w.placeOf(database, key), At: r.ExpireAt})
}

func (w *recordWriter) placeOf(database uint8, key []byte) expiry.Place {
	return expiry.PlaceOf(*w.meta.Slots, database, key)
}

// mayCreate reports whether the entry has a revision left that no other write has, and refuses the command if not.
func (w *recordWriter) mayCreate() bool {
	if w.pending.position >= layout.MaxPosition {
		w.refuse(errManyWrites)
	}
	return w.refusal == nil
}
