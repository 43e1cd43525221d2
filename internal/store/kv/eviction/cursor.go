package eviction

import (
	"bytes"
	"cmp"
	"math"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/lookahead"
	"github.com/katakv/katakv/internal/store/lrustats"
)

const (
	// readBytesPerStep is how much of values is read in the time of one step.
	readBytesPerStep = 4096
	// rankTieBits is how many bits of a key's hash break ties, so that a threshold can divide keys that are equal.
	rankTieBits = 5
	// noVictimsPause is how long sampling pauses, in milliseconds, after it has found no evictable key.
	noVictimsPause = 1000
)

// cursor is where sampling continues in a database.
type cursor struct {
	// at is the next engine key; nil: the first one.
	at []byte
	// noVictims is set after a whole cycle without evictable keys. Sampling then pauses until retryAt.
	noVictims bool
	retryAt   int64
	// sampled counts the candidates of the current cycle, and lastSampled those of the previous one.
	sampled, lastSampled int
	// credit is the fraction of a key that earlier groups of several databases still owe this one.
	credit float64
	lead   lookahead.Lead
}

func (c *cursor) paused(now int64) bool { return c.noVictims && c.retryAt > now }

// Candidate is a key that may be evicted. The highest rank goes first.
type Candidate struct {
	Database uint8
	policy   placement.Eviction
	Key      []byte
	expireAt int64 // zero unless the policy is volatile
	rank     uint64
}

// IsOutdated reports whether the key must stay, because its expiry time has changed to expireAt since it was sampled.
func (c Candidate) IsOutdated(expireAt int64) bool {
	persisted := c.policy.OnlyExpiring() && expireAt == 0
	extended := c.policy == placement.VolatileTTL && expireAt > c.expireAt
	return persisted || extended
}

// population estimates how many candidates a cycle over a database, or over [placement.AllDatabases], finds.
func (e *Evictor) population(database uint8) (count int) {
	if database == placement.AllDatabases {
		for each := range uint8(layout.Databases) {
			count += e.population(each)
		}
		return count
	}
	c, keys := &e.cursors[database], int(e.sizes.Held(database).Keys)
	if c.noVictims {
		return 0
	}
	return min(cmp.Or(c.lastSampled, keys), keys)
}

// spans returns the engine keys that sampling has left in its current cycle over a database, and all of them. A
// volatile policy samples the expiry markers, which exist only for keys with a TTL.
func (e *Evictor) spans(database uint8) (left, all engine.Span) {
	prefix := byte(layout.PrefixRecord)
	if e.limits[database].Eviction.OnlyExpiring() {
		prefix = layout.PrefixExpiry
	}
	all = layout.DatabaseIn(e.slots, prefix, database)
	at := e.cursors[database].at
	if at == nil {
		return all, all
	}
	return engine.Span{Start: at, End: all.End}, all
}

// sample appends up to count candidates of a database to group, and advances its cursor, which wraps around at the end.
// It stops after maxSteps, and returns the steps that it took.
func (b *batch) sample(group []Candidate, database uint8, count, maxSteps int) (_ []Candidate, steps int) {
	c, policy := &b.cursors[database], b.limits[database].Eviction
	span, _ := b.spans(database)
	before, read := len(group), 0
	c.at = nil
	b.shard.Scan(span, func(key, value []byte) bool {
		if len(group) == before+count || steps >= maxSteps {
			c.at = bytes.Clone(key)
			return false
		}
		read += len(value)
		steps += 1 + read/readBytesPerStep
		read %= readBytesPerStep
		found, ok := decodeCandidate(database, policy, key, value)
		if ok && !b.shard.IsExempt(database, found.Key) {
			found.Key, found.rank = bytes.Clone(found.Key), b.rankOf(found)
			group = append(group, found)
		}
		return true
	})
	c.lead.Use(steps)
	c.sampled += len(group) - before
	if c.at == nil {
		// If a whole cycle has found no candidate, sampling pauses. Otherwise every entry would scan in vain.
		c.noVictims, c.retryAt = c.sampled == 0, b.entry.Time+noVictimsPause
		c.lastSampled, c.sampled = c.sampled, 0
	} else if c.sampled > 0 {
		c.noVictims = false
	}
	return group, steps
}

// decodeCandidate decodes a sampled record or expiry marker. ok is false for a marker that stands for hash fields.
func decodeCandidate(database uint8, policy placement.Eviction, key, value []byte) (c Candidate, ok bool) {
	c = Candidate{Database: database, policy: policy}
	if !policy.OnlyExpiring() {
		_, c.Key, _ = layout.SplitRecordKey(key)
		return c, c.Key != nil
	}
	var err error
	_, c.expireAt, c.Key, err = layout.SplitExpiryKey(key)
	return c, err == nil && !layout.IsFieldsMarker(value)
}

// rankOf ranks a key by its policy. Unless that is random, the mere passing of time does not raise a rank, so that it
// can be compared with an older threshold.
func (b *batch) rankOf(c Candidate) uint64 {
	hash, now := lrustats.Hash(c.Database, c.Key), b.entry.Time
	var worth uint64
	switch {
	case c.policy.Random(): // an order that favors neither a database nor, over time, a key
		return uint64(hash * (2*uint32(b.entry.Index) + 1))
	case c.policy == placement.VolatileTTL:
		worth = min(uint64(c.expireAt), math.MaxUint64>>rankTieBits)
	case c.policy == placement.AllKeysLRU || c.policy == placement.VolatileLRU:
		use, _ := b.entry.Uses.Of(hash, now)
		worth = use.Recency(now)
	default:
		use, _ := b.entry.Uses.Of(hash, now)
		worth = use.Popularity(now)
	}
	return ^(worth<<rankTieBits | uint64(hash)%(1<<rankTieBits))
}
