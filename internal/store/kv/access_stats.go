package kv

import (
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// AccessStats holds a shard's LRU and LFU statistics, and says which databases record them. A leader shares it with the
// goroutines that read under its read lease.
type AccessStats struct {
	*lrustats.Table
	of placement.DatabaseLimits
}

// AccessStats returns the statistics that commands on this state update, or nil. A copy of the state keeps them until
// it is replaced.
func (m *ShardState) AccessStats() *AccessStats { return m.accessStats }

// RecordLastUses makes a leader record when keys were last accessed, for OBJECT IDLETIME. It reports whether recording
// was off before.
func (m *ShardState) RecordLastUses(now int64) bool {
	if m.lastUses != nil {
		return false
	}
	m.lastUses = lrustats.New(0, now)
	return true
}

// AccessReporter passes accesses to keys on to their shard's leader, which has the statistics for eviction.
type AccessReporter interface {
	// Report may be called from any goroutine. It does not block, and does not keep key.
	Report(database uint8, key []byte)
}

// recordAccess updates the LRU and LFU statistics of a command's keys. As in Redis, TOUCH counts as an access even for
// a client in NO-TOUCH mode.
func (kr *keyReader) recordAccess(op *command.Operation) {
	if !op.Spec.CountsAsAccess() || kr.op.NoTouch && op.Spec.Name != "touch" || kr.refusal == errNotCached {
		return
	}
	for i := range op.NumKeys() {
		kr.recordUse(op.Key(i))
	}
}

// Touch records an access to a key that is not among the command's arguments.
func (kr *keyReader) Touch(key []byte) {
	if !kr.op.NoTouch {
		kr.recordUse(key)
	}
}

// recordUse records one access. A leader has one table for eviction in databases with a size limit, and a small one for
// OBJECT IDLETIME in the others. Followers and sandboxes have neither, and report the access.
func (kr *keyReader) recordUse(key []byte) {
	limited, lastUses := kr.shard.accessStats.covers(kr.database), kr.shard.lastUses
	if !limited && lastUses == nil {
		if kr.shard.Accesses != nil {
			kr.shard.Accesses.Report(kr.database, key)
		}
		return
	}
	hash := lrustats.Hash(kr.database, key)
	if limited {
		kr.shard.accessStats.Use(hash, kr.Now(), kr.random.next())
	}
	if lastUses != nil {
		lastUses.Use(hash, kr.Now(), 1) // its frequencies are not read
	}
}

// covers reports whether a database has a limit, and so has access statistics. s may be nil.
func (s *AccessStats) covers(database uint8) bool {
	return s != nil && int(database) < layout.Databases && s.of[database].MaxBytes != 0
}

// Used implements [command.Tx]. It returns a key's idle time in milliseconds and its LFU counter. Only databases with a
// size limit track all keys. For other databases known is false, and idle is a lower bound.
func (kr *keyReader) Used(key []byte) (idle int64, frequency uint8, known bool) {
	s := kr.shard.accessStats
	if !s.covers(kr.database) {
		if last := kr.shard.lastUses; last != nil {
			idle = last.LeastIdle(lrustats.Hash(kr.database, key), kr.Now())
		}
		return idle, 0, false
	}
	use, _ := s.Of(lrustats.Hash(kr.database, key), kr.Now())
	return use.Idle, use.Frequency, true
}

// ForgetAccessStats must be called when a leadership ends.
func (m *ShardState) ForgetAccessStats() { m.accessStats, m.lastUses = nil, nil }
