package collection

import (
	"encoding/binary"
	"iter"
)

const (
	// maxGroupElements is the size above which a map is unlikely to fit into maxGroupBytes.
	maxGroupElements = 2048
	// mapReads is [Group.Reads] for a map. Packing adds a few copies to a scan that the read needs anyway.
	mapReads = 3
)

// packSubkeys is [Group.Pack] for the elements of a map. It returns nil if they exceed maxGroupBytes. They stay
// encoded, because their expiry times depend on the [TimeOffset], which changes without a new revision.
//
//	{ length(uvarint) name  length(uvarint) value }
func packSubkeys(subkeys iter.Seq2[[]byte, []byte]) []byte {
	packed := make([]byte, 0, usualGroupBytes)
	for name, value := range subkeys {
		if len(packed)+len(name)+len(value) > maxGroupBytes {
			return nil
		}
		packed = appendText(appendText(Doubled(packed, len(name)+len(value)+2*binary.MaxVarintLen32), name), value)
	}
	return packed
}

// allCached is [Map.All] from the store's cache. It returns false, and visits nothing, if the map is not cached.
func (m *Map) allCached(visit func(name, value []byte) bool) bool {
	if !m.hasSubkeys() || m.size > maxGroupElements {
		return false
	}
	packed := m.store.CachedGroup(Group{Last: OrderFirst - 1, Reads: mapReads, Pack: packSubkeys})
	for at := 0; at < len(packed); {
		var subkey, data []byte
		subkey, at, _ = ReadText(packed, at)
		data, at, _ = ReadText(packed, at)
		if !m.store.MayRead(len(subkey) + len(data)) {
			break
		}
		e := m.decodeSubkey(subkey, data)
		if len(subkey) < HashBytes || !m.isExpired(e.expireAt) && !visit(e.Name, e.Value) {
			break
		}
	}
	return packed != nil
}
