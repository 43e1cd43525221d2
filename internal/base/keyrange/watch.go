package keyrange

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// WatchHeartbeat is the longest silence of a watch. It is below the 30 s after which some proxies close a connection.
const WatchHeartbeat = 25 * time.Second

// OfKey returns the range that has only one key.
func OfKey(key []byte) Range { return Range{Prefix: key, To: successor(key)} }

// WatchedSlots is [Range.Slots], but also knows the slot of a single key without a hash tag.
func (r Range) WatchedSlots(database uint8) slot.Range {
	bounds := r.Bounds()
	if !bounds.IsOneKey() {
		return r.Slots(database)
	}
	home := slot.In(database, bounds.From)
	return slot.Range{First: home, Last: home}
}

// CheckWatch is Check for a range that is to be watched. It also refuses one that can have no keys, since its watch
// would stay silent for ever.
func (r Range) CheckWatch() *katakv.Error {
	bounds := r.Bounds()
	if bounds.IsOneKey() { // its upper bound may be longer than any key
		r = Range{Prefix: bounds.From}
	}
	err := r.Check()
	if err == nil && bounds.IsEmpty() {
		return katakv.Errorf(katakv.CodeInvalid, "no key can be in this range: check its prefix and bounds")
	}
	return err
}
