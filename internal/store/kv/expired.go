package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// expiryClock decides whether keys and fields have expired for a command.
type expiryClock struct {
	meta    *layout.Meta
	pending *pendingEntry // nil outside an evaluator
	// latest is the highest time that the shard's leader may have reached by now; zero means that the command is
	// answered by the time in the state. needsLater is set once the command has met a key that expires between the
	// two: then only the leader can answer.
	latest     int64
	needsLater bool
	// present is the approximate present time, from which commands compute TTLs; zero means the time in the state.
	present int64
	// loadTime is the present time while the shard's clock has not started; zero otherwise.
	loadTime int64
}

// time returns the shard's time, which decides whether keys have expired.
func (c *expiryClock) time() int64 {
	if c.pending != nil {
		return c.pending.state.Time
	}
	return c.meta.Time
}

// expired reports whether a record has expired by the shard's time.
func (c *expiryClock) expired(r *layout.Record) bool { return r.ExpireAt != 0 && c.reached(r.ExpireAt) }

// reached reports whether the shard's time has reached the expiry time at. It also records when the answer depends on a
// time that is not in the Raft log yet: the pending entry must then be proposed, or the read referred to the leader.
func (c *expiryClock) reached(at int64) bool {
	over := at <= c.time()
	if over && c.pending != nil && at > c.pending.before.Time {
		// What a client has seen expire must stay expired on every replica. So this time must reach the log, even if
		// the entry has no effects.
		c.pending.logsTime = true
	}
	// By the leader's clock the key may have expired already, so only the leader can answer.
	c.needsLater = c.needsLater || !over && at <= c.latest
	return over
}

// maxLooked is the largest number of fields for which a hash becomes absent as soon as all of them have expired. A
// larger hash stays until enough fields are deleted: looking at all of them would delay every command that names the
// key.
const maxLooked = 1024

// allFieldsExpired reports whether all fields of a hash have expired: then its key counts as absent, although the
// record is still stored.
func (kr *keyReader) allFieldsExpired(key []byte, s katakv.Slot, r *layout.Record) bool {
	if at := layout.NextFieldExpiry(r); at == 0 || r.Size > maxLooked || !kr.clock.reached(at) {
		return false
	}
	h := &elements{read: kr, key: key, kind: layout.KindHash, slot: s, record: *r, changing: true, looking: true}
	return collection.OpenMap(h).Len() == 0 && !h.damaged
}
