package sim

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// Audit computes a checksum. The result arrives after a delay, as for a large state.
func (h host) Audit(a *replica.Audit) {
	n, c := h.Node, h.cluster
	sum, at, err := snapshot.Checksum(a.View, a.Shard)
	c.witness.auditComputed(a, sum)
	c.fail(errors.Join(err, a.View.Close()))
	if at != a.Index {
		c.fail(fmt.Errorf("%v audits %v at %d, and looks at its state at %d", n.id, a.Shard, a.Index, at))
	}
	n.after(between(c.rng, 0, 100*c.opts.Disk.MaxSync), kindAudit, func() {
		result := internode.AuditSum{Replica: a.Replica, Sum: sum}
		n.tellCore(func(state *core.Core) { state.Audited(a.Shard, a.Index, result) })
	})
}

// audited reports the verdicts of audits in a pass to the witness.
func (n *Node) audited(fx *core.Effects) {
	c := n.cluster
	for i := range fx.Verdicts {
		v := &fx.Verdicts[i]
		c.witness.auditDecided(v)
		c.logf("an audit of %v at %d: %+v of %+v", v.Shard, v.Index, v.Verdict, v.Sums)
	}
}
