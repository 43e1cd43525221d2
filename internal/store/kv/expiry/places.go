package expiry

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Place numbers an index of markers: first the shard's slots of database 0, and then the databases from 1 on.
type Place int

// Marker says that something in a place expires.
type Marker struct {
	Place Place
	At    int64
	// Urgent is set for fields of a hash with subkeys. Commands such as HLEN must count the expired ones that are left.
	Urgent bool
}

// PlaceOf returns the place of a key in the shard with some slots.
func PlaceOf(slots slot.Range, database uint8, key []byte) Place {
	if database == 0 {
		return Place(slot.Of(key) - slots.First)
	}
	return Place(slots.Len() + int(database) - 1)
}

// Span returns the engine keys of the place's markers from a time on.
func (p Place) Span(slots slot.Range, from int64) engine.Span {
	database, s := uint8(0), slots.First+katakv.Slot(p)
	if int(p) >= slots.Len() {
		database = uint8(int(p) - slots.Len() + 1)
		s = slot.In(database, nil)
	}
	start := layout.AppendSlotKey(nil, layout.PrefixExpiry, database, s)
	return engine.Span{
		Start: binary.BigEndian.AppendUint64(bytes.Clone(start), uint64(from)),
		End:   binary.BigEndian.AppendUint64(start, math.MaxUint64),
	}
}
