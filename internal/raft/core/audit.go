package core

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/expiry"
)

// Audited passes a replica the checksum of its state at index, which was computed outside the core for Effects.Audits
// of an earlier pass.
func (c *Core) Audited(shard katakv.ShardID, index katakv.Index, sum internode.AuditSum) {
	if m := c.members[shard]; m != nil && m.ID() == sum.Replica { // else it was destroyed meanwhile
		m.Audit.SetChecksum(index, sum)
		c.markDirty(m)
	}
}

// Measured passes a replica the database sizes that were counted outside the core for Effects.Measures of an earlier
// pass.
func (c *Core) Measured(measured *dbsize.Measured) {
	if m := c.members[measured.Shard]; m != nil {
		m.Measured(measured)
		c.markDirty(m)
	}
}

// ExpirySearched passes a replica the result of a search of Effects.ExpirySearches.
func (c *Core) ExpirySearched(search *expiry.Search) {
	m := c.members[search.Shard]
	if m != nil {
		m.ExpirySearched(search)
		c.markDirty(m)
	}
}

// takeFindings returns and clears the findings: the cluster map changes that record audit results, such as which
// replicas' checksums differ and must be quarantined. They come from the verdicts of this pass, and from earlier
// verdicts that the map still lacks.
func (c *Core) takeFindings() []placement.Change {
	for i := range c.out.Verdicts {
		v := &c.out.Verdicts[i]
		if m := c.members[v.Shard]; m != nil {
			m.finding = findingOf(v)
			c.reportAudit(m)
		}
	}
	findings := c.findings
	c.findings = nil
	return findings
}

// findingOf returns the map change that follows from a verdict, or nil as long as the audit has no result.
func findingOf(v *replica.Verdict) *placement.RecordAudit {
	if len(v.Differ) == 0 && !v.Undecided && !v.Complete {
		return nil
	}
	return &placement.RecordAudit{Shard: v.Shard, Differ: v.Differ, Undecided: v.Undecided}
}

// reportAudit queues a leader's latest audit result as a cluster map change for the next effects. Tick calls it
// periodically, so a change that is lost is requested again. It drops the result if the map already has it or this
// replica no longer leads.
func (c *Core) reportAudit(m *member) {
	if m.finding == nil {
		return
	}
	change := placement.Change{RecordAudit: m.finding}
	// This is a dry run: Apply returns a new map, and fails if the change is not needed.
	if _, err := c.clusterMap.Apply(change); err != nil || !m.Leadership().Leads {
		m.finding = nil
		return
	}
	c.findings = append(c.findings, change)
}
