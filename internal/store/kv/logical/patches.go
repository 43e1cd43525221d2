package logical

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// ErrUnknownSource is the error for an entry that renames a collection and was made below feature level 11.
var ErrUnknownSource = errors.New("the entry renames a collection without naming the source")

// Patches converts the log entry at index into key patches, by which a standby cluster repeats its net effect. They
// must be applied in order. They alias the payload, and include staging keys, unfinished collections and the internal
// databases. Entries without effects, such as splits and Raft's empty entries, have no patches.
func Patches(index katakv.Index, payload []byte) ([]patch.Patch, error) {
	if len(payload) == 0 {
		return nil, nil
	}
	e, err := decodeEffects(payload)
	if err != nil || e.Flags&layout.EntryWithoutEffects != 0 {
		return nil, err
	}
	c := newConverter(index)
	err = e.EachEffect(func(kind layout.Effect, key, value []byte) error {
		return c.add(&layout.Write{Effect: kind, Key: key, Value: value})
	})
	if err != nil {
		return nil, err
	}
	return c.patches()
}

// converter turns the effects of one entry into patches. Every change of a value also writes its key's record, so the
// last record of each key says which changes of subkeys still matter. The shard that applies a patch derives the other
// effects itself: expiry markers, and the deletion of a replaced value's subkeys.
type converter struct {
	index   katakv.Index
	flushes []patch.Patch
	// records are the last writes of the keys, in the order of the first ones. at has their positions by engine key.
	records []WrittenRecord
	at      map[string]int
	values  map[layout.ValueID]*changedValue
}

// WrittenRecord is the state of a key after an entry. record is nil if the key was deleted.
type WrittenRecord struct {
	database uint8
	key      []byte
	Record   *layout.Record
}

// changedValue is what an entry does to a collection or long string.
type changedValue struct {
	subkeys []patch.SubkeyChange
	// renamed is set if the value has had several keys. source is the first of them, if hasSource is set.
	renamed, hasSource bool
	source             []byte
}

func newConverter(index katakv.Index) *converter {
	return &converter{index: index, at: make(map[string]int), values: make(map[layout.ValueID]*changedValue)}
}

// add records the next effect of the entry that is being converted into key patches: a flush, or a write of a key's
// record or of a subkey. Other effects, such as expiry markers, are ignored, because the shard that applies the patches
// derives its own. The converter keeps the slices of w.
func (c *converter) add(w *layout.Write) error {
	switch {
	case layout.IsRecordKey(w.Key) && w.Effect == layout.EffectDeleteRange:
		// Flushes precede all other effects of an entry, so their patches can come first.
		return eachFlushed(engine.Span{Start: w.Key, End: w.Value}, slot.Indexes, func(db uint8, slots slot.Range) {
			c.flushes = append(c.flushes, patch.Patch{Kind: patch.KindFlush, DB: db, Slots: slots})
		})
	case layout.IsRecordKey(w.Key):
		return c.addRecord(w)
	case layout.IsSubkey(w.Key) && len(w.Key) >= layout.SubkeyPrefixBytes(w.Key):
		c.addSubkey(w)
	}
	return nil
}

// addRecord records the write or deletion of a key's record. Only the last one of each key is kept, because a patch
// describes the net effect of the entry. w.Record is set for a pending write. For a write from an encoded entry, the
// record is decoded from w.Value.
func (c *converter) addRecord(w *layout.Write) error {
	database, key, err := layout.SplitRecordKey(w.Key)
	if err != nil {
		return err
	}
	next := WrittenRecord{database: database, key: key, Record: w.Record}
	if w.Effect == layout.EffectPut && w.Record == nil {
		r, err := layout.DecodeRecord(w.Value)
		if err != nil {
			return fmt.Errorf("key %.100q: %w", key, err)
		}
		next.Record = &r
	}
	if at, known := c.at[string(w.Key)]; known {
		c.records[at] = next
		return nil
	}
	c.at[string(w.Key)], c.records = len(c.records), append(c.records, next)
	return nil
}

// addSubkey records an effect on a subkey, for the patch of the collection or long string to which it belongs. It also
// recognizes renames. A rename moves no subkeys, so the entry marks it by deleting subkeys that never exist: one with
// an empty name, and one under [layout.RenameMarkCreation] whose name holds the value's creation revision and the
// source key.
func (c *converter) addSubkey(w *layout.Write) {
	of, name := layout.SplitSubkey(w.Key)
	if of.Creation == layout.RenameMarkCreation && len(name) >= 8 {
		of.Creation = katakv.Revision(binary.BigEndian.Uint64(name))
		// After several renames, the first source is the key that the value had before the entry.
		if v := c.value(of); !v.hasSource {
			v.renamed, v.hasSource, v.source = true, true, name[8:]
		}
		return
	}
	switch v := c.value(of); {
	case len(name) == 0: // the mark of a rename, or the deletion of the whole value
		v.renamed = v.renamed || w.Effect == layout.EffectDelete
	case w.Effect == layout.EffectPut:
		v.subkeys = append(v.subkeys, patch.SubkeyChange{Kind: patch.SubkeySet, Name: name, Value: w.Value})
	case w.Effect == layout.EffectDelete:
		v.subkeys = append(v.subkeys, patch.SubkeyChange{Kind: patch.SubkeyDelete, Name: name})
	default:
		// In a range deletion, Value is the engine key of the end. A patch has only the name after the prefix.
		end := w.Value[min(len(w.Key)-len(name), len(w.Value)):]
		v.subkeys = append(v.subkeys, patch.SubkeyChange{Kind: patch.SubkeyDeleteRange, Name: name, Value: end})
	}
}

// value returns the subkey changes and renames collected so far for a collection or long string, and adds an empty set
// of them on first use.
func (c *converter) value(of layout.ValueID) *changedValue {
	v := c.values[of]
	if v == nil {
		v = &changedValue{}
		c.values[of] = v
	}
	return v
}

// patches returns the key patches for the effects that were added, in the order in which they must be applied: the
// flushes, then the renames of each slot, and then one patch for each of c.records. A value that the entry has created
// is replaced whole. An older value with subkeys gets an update with only the changed subkeys, so the rename that
// brings it to its key must come first.
func (c *converter) patches() ([]patch.Patch, error) {
	first, rest := c.flushes, make([]patch.Patch, len(c.records))
	renames := make(map[layout.ValueID]int) // positions in first, by database and slot
	for i, w := range c.records {
		p := &rest[i]
		if *p = PatchOfRecord(w.database, w.key, w.Record); w.Record == nil || !w.Record.MayHaveSubkeys() {
			continue
		}
		place := layout.ValueID{Database: w.database, Slot: p.Slot()}
		v := c.value(w.Record.ValueID(w.database, place.Slot))
		if p.Subkeys = v.subkeys; w.Record.Creation.Index() == c.index {
			continue
		}
		if p.Kind = patch.KindUpdate; !v.renamed || v.hasSource && bytes.Equal(v.source, w.key) {
			continue
		}
		if !v.hasSource {
			return nil, fmt.Errorf("key %.100q: %w", w.key, ErrUnknownSource)
		}
		// The renames within a slot share one patch, so that they can exchange keys.
		at, known := renames[place]
		if !known {
			at, renames[place] = len(first), len(first)
			first = append(first, patch.Patch{Kind: patch.KindRename, DB: w.database, Key: w.key})
		}
		first[at].Renames = append(first[at].Renames, patch.Rename{From: v.source, To: w.key})
	}
	if len(first) == 0 {
		return rest, nil
	}
	return append(first, rest...), nil
}

// PatchOfRecord returns the key patch that replaces a key's value with the record r. The caller adds the subkeys. If r
// is nil, the patch deletes the key.
func PatchOfRecord(database uint8, key []byte, r *layout.Record) patch.Patch {
	if r == nil {
		return patch.Patch{Kind: patch.KindDelete, DB: database, Key: key}
	}
	p := patch.Patch{
		Kind: patch.KindReplace, DB: database, Key: key,
		Type: r.ValueType(), Long: r.Kind == layout.KindLong, Size: r.Size, ExpireAt: r.ExpireAt,
	}
	p.Head = r.Payload
	if p.Long { // its payload begins with the creation revision, and the target assigns its own revisions
		p.Head = r.Paging()
	}
	return p
}

// PendingPatches is like [Patches], for the writes that a cross-shard command has made in its sandbox. They are not
// encoded as an entry, and must not include flushes. Updates of lists and streams get their edits from the annotations
// a, for the CDC of the shard that applies them. The last patches correspond one to one to the returned records.
func PendingPatches(index katakv.Index, list []layout.Write, a Annotations) ([]patch.Patch, []WrittenRecord, error) {
	c := newConverter(index)
	for i := range list {
		if err := c.add(&list[i]); err != nil {
			return nil, nil, err
		}
	}
	patches, err := c.patches()
	if err != nil {
		return nil, nil, err
	}
	edits := a.byValue()
	for i, w := range c.records {
		if p := &patches[len(patches)-len(c.records)+i]; p.Kind == patch.KindUpdate {
			p.Edits, p.HasEdits = edits.take(index, w.database, w.key, w.Record)
		}
	}
	return patches, c.records, nil
}
