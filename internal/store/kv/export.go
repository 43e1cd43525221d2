package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
)

// Exported is a key with its value, of any database, or a piece of a large collection.
type Exported struct {
	Database   uint8
	Key, Value []byte // valid only during the call of visit
	// Collects is set for a collection: the value is then a [patch.Piece]. The pieces of a collection follow one
	// another, and Ends is set for the last one. It is always set for a string.
	Collects, Ends bool
	// ExpireAt is when the key expires by the shard's time, in milliseconds since 1970; 0 means never.
	ExpireAt int64
}

// Export visits every key of a shard in a view of an engine, except for those that have expired by the shard's time.
type Export struct {
	tx  tx
	now int64
	// spans are the spans that are still to be read. The first one begins where reading continues.
	spans []engine.Span
	// opened is the collection whose remaining pieces come next; nil if there is none.
	opened *opened
	// scripts is set if the export visits only the internal databases, which are left out otherwise.
	scripts bool
}

// NewExport returns an export of the shard whose replica has this Meta in the view.
func NewExport(view engine.Reader, meta *Meta) *Export {
	return &Export{tx: tx{reader: view}, now: meta.Time, spans: []engine.Span{
		slotSpan(prefixRecord-capital, *meta.Slots), slotSpan(prefixRecord, *meta.Slots),
	}}
}

// NewScriptsExport is like NewExport, but visits only the databases [slot.Scripts] and [slot.Functions].
func NewScriptsExport(view engine.Reader, meta *Meta) *Export {
	e := &Export{tx: tx{reader: view}, now: meta.Time, scripts: true}
	if home := slot.In(slot.Scripts, nil); meta.Slots.Contains(home) {
		e.spans = []engine.Span{
			databaseSpan(prefixRecord, slot.Scripts, home), databaseSpan(prefixRecord, slot.Functions, home),
		}
	}
	return e
}

// Next visits keys until visit returns false. The next call continues after that key. more is false at the end. Between
// two calls, the export holds no other resource than the view.
func (e *Export) Next(visit func(*Exported) bool) (more bool, err error) {
	for {
		if goOn, err := e.pieces(visit); err != nil || !goOn {
			return true, err
		}
		if len(e.spans) == 0 {
			return false, nil
		}
		stopped := false
		var failure error
		err := e.tx.reader.Scan(e.spans[0], func(key, data []byte) bool {
			out := Exported{}
			if key[0] != prefixRecord {
				out.Database = key[slotKeyBytes]
			}
			if slot.Internal(out.Database) && !e.scripts {
				return true // they are in the manifest of a backup
			}
			r, err := decodeRecord(data)
			if err == nil && r.expireAt != 0 && r.expireAt <= e.now {
				return true
			}
			if err == nil {
				err = e.fill(&out, key, &r)
			}
			if err != nil {
				failure = fmt.Errorf("key %x: %w", key, err)
				return false
			}
			if r.isCollection() {
				piece := patch.Piece{Type: r.valueType(), First: true, Last: true, Size: r.size, Head: r.payload}
				if r.mayHaveParts() {
					e.open(&out, &piece, key, &r)
					return false
				}
				out.Value = piece.Append(nil)
			}
			if stopped = !visit(&out); stopped {
				e.spans[0].Start = append(append([]byte{}, key...), 0) // the next possible key
			}
			return !stopped
		})
		switch {
		case err != nil:
			return false, fmt.Errorf("read all keys: %w", err)
		case failure != nil:
			return false, fmt.Errorf("read all keys: %w", failure)
		case stopped:
			return true, nil
		case e.opened == nil:
			e.spans = e.spans[1:]
		}
	}
}

// fill sets all fields of out except for the database, and the value of a collection.
func (e *Export) fill(out *Exported, key []byte, r *record) error {
	e.tx.database = out.Database
	out.Key, out.ExpireAt, out.Collects, out.Ends = e.tx.clientKey(key), r.expireAt, r.isCollection(), true
	switch {
	case out.Collects:
	case r.kind == kindLong:
		value, err := e.tx.join(katakv.Slot(uint16(key[1])<<8|uint16(key[2])), r, 0, r.size)
		if out.Value = value; e.tx.failure == nil && err != nil {
			return err
		}
	default:
		out.Value = r.payload
	}
	return e.tx.failure
}
