package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// keyReader reads the keys of clients for commands. It checks their slots, locks and expiry times, and charges the
// meter. It changes no key.
type keyReader struct {
	*execution
	meter  *meter
	view   view
	dating dating
	// last caches the last record that was looked up: commands ask what a key holds, and then for its bytes.
	last found
	// opened is set if the command has opened a collection. The meter then counts its whole reply at the end, whereas
	// the bytes of strings are counted as they are read.
	opened bool
	listed *listings // nil until a command lists keys
	key    []byte    // buffer for engine keys
}

// found is the result of looking up a client's key. stored is set if there is a record, and present if it has not
// expired either. borrowed is set if the payload belongs to a write of the pending entry, and must be copied for a
// reply.
type found struct {
	key             []byte
	record          layout.Record
	stored, present bool
	borrowed        bool
	// damage is the reason why the record cannot be decoded. It is there, but nothing else is known of it.
	damage error
}

// lookup returns the record under a client's key. The result is valid until the next lookup or write. If the record is
// damaged, the command is refused.
func (kr *keyReader) lookup(key []byte) *found {
	f := kr.lookupEvenDamaged(key)
	if f.damage != nil {
		kr.refuseDamaged(key, f.damage)
	}
	return f
}

// lookupEvenDamaged returns the record under a client's key, after checking the key's slot and locks. Unlike lookup, it
// does not refuse the command if the record is corrupt, so that a command can delete or replace such a key. The result
// is cached, and valid until the next lookup or write.
func (kr *keyReader) lookupEvenDamaged(key []byte) *found {
	if kr.last.key != nil && bytes.Equal(kr.last.key, key) {
		return &kr.last
	}
	kr.last = found{key: key}
	s := slot.In(kr.database, key)
	// A refused command runs on to its end and finds every key absent. That is harmless: mayWrite rejects its writes,
	// and the refusal replaces its reply.
	if kr.refusal != nil || !kr.mayUse(s, key) {
		return &kr.last
	}
	kr.meter.countLookup()
	kr.readRecord(s, key)
	if kr.op != nil && kr.op.Dated {
		kr.dating.since = kr.dating.since.Max(kr.dating.versionOf(s, &kr.last))
	}
	return &kr.last
}

// readRecord reads the current record of a client's key in slot s into kr.last, including writes that are not applied
// yet. It checks no locks.
func (kr *keyReader) readRecord(s katakv.Slot, key []byte) {
	kr.key = layout.AppendRecordKeyAt(kr.key[:0], kr.database, s, key)
	// The newest write counts: that of the pending entry, then those of proposed entries, then the engine's. Skipping a
	// layer would lose updates, as of two INCRs in one entry.
	if kr.mode != modeRead {
		if at, ok := kr.pending.find(kr.key); ok {
			w := &kr.pending.list[at]
			if kr.last.borrowed = true; w.Record != nil {
				kr.last.record, kr.last.stored, kr.last.present = *w.Record, true, !kr.isExpired(key, s, w.Record)
			}
			return
		}
	}
	kr.readStored(s, key, kr.key)
}

// readStored reads the record under an engine key into kr.last, as it was before the pending entry. An expired record
// is marked as stored but not present. A corrupt one only sets kr.last.damage.
func (kr *keyReader) readStored(s katakv.Slot, key, engineKey []byte) {
	data, present := kr.view.readBeforePending(engineKey, engine.Reader.GetShared)
	if !present {
		return
	}
	r, err := kr.view.decodeRecord(data)
	if err != nil {
		kr.last.damage = err
		return
	}
	kr.last.record, kr.last.stored = r, true
	// A sandbox's host must learn that the result depends on the key having expired.
	if kr.last.present = !kr.isExpired(key, s, &r); !kr.last.present && kr.mode == modeSandbox {
		kr.sandbox.host.KeyExpired(kr.database, key)
	}
}

// isExpired reports whether a stored record counts as absent, because it or all fields of its hash have expired.
func (kr *keyReader) isExpired(key []byte, s katakv.Slot, r *layout.Record) bool {
	return kr.clock.expired(r) || kr.allFieldsExpired(key, s, r)
}

// Find implements [command.Tx].
func (kr *keyReader) Find(key []byte) command.KeyInfo {
	f := kr.lookup(key)
	if !f.present {
		return command.KeyInfo{}
	}
	return valueOf(&f.record)
}

// Exists implements [command.Tx].
func (kr *keyReader) Exists(key []byte) bool {
	f := kr.lookupEvenDamaged(key)
	return f.present || f.damage != nil
}

// Read implements [command.Tx]. It returns the bytes [from, to) of a string, and counts them toward the size limit of
// the reply. Of a long string it reads only the chunks in that range.
func (kr *keyReader) Read(key []byte, from, to int) []byte {
	f := kr.lookup(key)
	if !kr.meter.addToReply(to-from) || !kr.meter.hold(to-from) {
		return nil
	}
	value := kr.readString(key, f, from, to)
	// A small part would keep its whole record or chunk alive for as long as the reply.
	if 2*len(value) < min(f.record.Size, layout.ChunkBytes) {
		return bytes.Clone(value)
	}
	return value
}

// Peek implements [command.Tx].
func (kr *keyReader) Peek(key []byte, from, to int) []byte {
	f := kr.lookup(key)
	if !kr.meter.mayPass(to-from) || !kr.meter.fits(to-from) {
		return nil
	}
	return kr.readString(key, f, from, to)
}

// readString returns the bytes [from, to) of the string that was found under a key.
func (kr *keyReader) readString(key []byte, f *found, from, to int) []byte {
	switch {
	case f.record.IsCollection():
		kr.refuse(errWrongType)
		return nil
	case f.record.Kind == layout.KindLong:
		return kr.readLong(key, slot.In(kr.database, key), &f.record, from, to)
	}
	// The payload belongs to a write of the pending entry, which a reply must not share.
	if f.borrowed {
		return append([]byte{}, f.record.Payload[from:to]...)
	}
	return f.record.Payload[from:to:to]
}

func valueOf(r *layout.Record) command.KeyInfo {
	return command.KeyInfo{Type: r.ValueType(), Size: r.Size, Revision: r.Revision, ExpireAt: r.ExpireAt}
}
