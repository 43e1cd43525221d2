package kv

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// expired collects the records that the entry deletes because they have expired, and their expiry notes.
//
// The overlay leaves out these effects, of which there may be many. Later requests need not see them before the engine
// does: the records count as absent anyway, and a write to such a key deletes the note again.
type expired struct {
	records, notes [][]byte // engine keys
	room           []byte   // buffer that holds the keys
	bytes          int      // length of the encoded effects
}

func (x *expired) clear() {
	clear(x.records)
	clear(x.notes)
	x.records, x.notes, x.room, x.bytes = x.records[:0], x.notes[:0], x.room[:0], 0
}

func (x *expired) empty() bool { return len(x.notes) == 0 }

// add deletes the record of a client's key, and its expiry note, whose engine key is note.
func (x *expired) add(database uint8, key, note []byte) {
	from := len(x.room)
	x.room = layout.AppendRecordKey(x.room, database, key)
	middle := len(x.room)
	x.room = append(x.room, note...)
	x.records = append(x.records, x.room[from:middle:middle])
	x.notes = append(x.notes, x.room[middle:len(x.room):len(x.room)])
}

// size returns the approximate size of the encoded effects.
func (x *expired) size() int { return len(x.room) + len(x.notes)*2*(1+binary.MaxVarintLen16) }

// appendTo appends the encoded effects, sorted by key: the engine applies neighbouring keys faster.
func (x *expired) appendTo(dst []byte) []byte {
	from := len(dst)
	for _, keys := range [][][]byte{x.records, x.notes} {
		slices.SortFunc(keys, bytes.Compare)
		for _, key := range keys {
			dst = layout.AppendEffect(dst, layout.EffectDelete, key, nil)
		}
	}
	x.bytes = len(dst) - from
	return dst
}

// expiryClock decides whether keys and fields have expired for a command.
type expiryClock struct {
	meta  *layout.Meta
	draft *draft // nil outside an evaluator
	// latest is the highest time that the shard's leader may have reached by now; zero means that the command is
	// answered by the time in the state. needsLater is set once the command has met a key that expires between the
	// two: then only the leader can answer.
	latest     int64
	needsLater bool
	// present is the approximate present time, from which commands compute TTLs; zero means the time in the state.
	present int64
}

// time returns the shard's time, which decides whether keys have expired.
func (c *expiryClock) time() int64 {
	if c.draft != nil {
		return c.draft.state.Time
	}
	return c.meta.Time
}

// expired reports whether a record has expired by the shard's time.
func (c *expiryClock) expired(r *layout.Record) bool { return r.ExpireAt != 0 && c.reached(r.ExpireAt) }

// reached reports whether the shard's time has reached at, when something expires.
func (c *expiryClock) reached(at int64) bool {
	over := at <= c.time()
	if over && c.draft != nil && at > c.draft.before.Time {
		// What a client has seen expire must stay expired on every replica. So this time must reach the log, even if
		// the entry has no effects.
		c.draft.clocked = true
	}
	c.needsLater = c.needsLater || !over && at <= c.latest
	return over
}
