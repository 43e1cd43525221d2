package core

import (
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/retained"
)

// RetentionDisk is where the replicas of a node retain log entries for members that are behind.
type RetentionDisk interface {
	// Limits returns the present limits for all cores together. It must not block.
	Limits() RetentionLimits
	// Create returns a new file. It may block, and is called outside the core.
	Create() (retained.File, error)
}

// RetentionLimits bound the retained log entries of a node.
type RetentionLimits struct {
	// Bytes is what the disk has space for.
	Bytes int64
	// SpeculativeBytes bounds the entries for unreachable members, and those that followers keep in case they come to
	// lead. Beyond it a snapshot is the faster way to catch up.
	SpeculativeBytes int64
}

// retentionDisk gives replicas the core's share of the disk.
type retentionDisk struct{ core *Core }

// HasSpace implements [replica.RetentionDisk].
func (d retentionDisk) HasSpace(bytes int64) bool {
	c := d.core
	if c.cfg.Retention == nil {
		return false
	}
	used, _ := c.retainedBy(anyMember)
	return used+bytes <= c.shareOf(c.cfg.Retention.Limits().Bytes)
}

// Create implements [replica.RetentionDisk].
func (d retentionDisk) Create() (retained.File, error) { return d.core.cfg.Retention.Create() }

func anyMember(*member) bool { return true }

// retainedBy returns the size of the entries that some replicas retain, and the one that retains most, or nil.
func (c *Core) retainedBy(counts func(*member) bool) (total int64, largest *member) {
	most := int64(0)
	for _, m := range c.ordered {
		if m.Retention.Bytes() == 0 || !counts(m) {
			continue
		}
		bytes := m.Retention.Bytes()
		total += bytes
		if bytes > most {
			most, largest = bytes, m
		}
	}
	return total, largest
}

// limitRetention enforces the limits with each tick, since they change with the free space and with suspicions.
func (c *Core) limitRetention() {
	used, _ := c.retainedBy(anyMember)
	if used == 0 {
		return
	}
	limits := c.cfg.Retention.Limits()
	isSpeculative := func(m *member) bool { return m.Retention.IsSpeculative() }
	c.giveUpBeyond(c.shareOf(limits.SpeculativeBytes), isSpeculative, replica.ErrAwayTooLong)
	c.giveUpBeyond(c.shareOf(limits.Bytes), anyMember, replica.ErrNoSpaceToRetain)
}

// giveUpBeyond lets replicas give up on the members that are furthest behind, until they retain at most limit bytes.
// The one that retains most begins, so that few shards need a snapshot.
func (c *Core) giveUpBeyond(limit int64, counts func(*member) bool, reason error) {
	for {
		total, largest := c.retainedBy(counts)
		if total <= limit {
			return
		}
		largest.Retention.GiveUp(reason)
		c.markDirty(largest)
	}
}

// RetentionFinished reports that a job from Effects.Retentions has run.
func (c *Core) RetentionFinished(job replica.RetentionJob) {
	m := c.members[job.Shard]
	if m != nil && m.Retention.Owns(job) {
		m.Retention.Finish()
		c.markDirty(m)
		return
	}
	cleanup := job.Abandon()
	if cleanup != nil {
		c.out.Retentions = append(c.out.Retentions, replica.RetentionJob{Shard: job.Shard, Job: cleanup})
	}
}
