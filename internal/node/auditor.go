package node

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/ratelimit"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

const (
	// auditBytesPerSecond is how fast an audit reads. That takes a few percent of one CPU, and little of a disk's
	// bandwidth.
	auditBytesPerSecond = 32 << 20
	// auditChunkBytes is how much it reads between two pauses.
	auditChunkBytes = 256 << 10
	// maxAudits limits the audits that run or wait: each prevents the engine from deleting old data.
	maxAudits = 4
)

// auditor computes checksums for the cores, one at a time and at a limited speed.
type auditor struct {
	group   *group.Group
	log     *slog.Logger
	running chan struct{} // a semaphore: one audit reads at a time
	count   atomic.Int32  // audits that run or wait
	// verifyIndexes reports whether the search indexes of a replica were damaged.
	verifyIndexes func(katakv.ShardID) bool

	stats struct{ states, differences, undecided atomic.Uint64 }
}

// AuditCounts are counters since the node's start. States counts the checksums that it has computed of its replicas.
// The others count audits of shards that it led: Differences those in which a replica differed from the majority, and
// Undecided those in which no majority had the same checksum.
type AuditCounts struct{ States, Differences, Undecided uint64 }

func (a *auditor) counts() AuditCounts {
	return AuditCounts{
		States: a.stats.states.Load(), Differences: a.stats.differences.Load(), Undecided: a.stats.undecided.Load(),
	}
}

// start computes a replica's checksum for an audit on a new goroutine, so that the core is not blocked, and passes the
// result to the core l. It takes ownership of audit.View, an engine snapshot. If maxAudits are pending already, or the
// node is stopping, the audit continues without this replica.
func (a *auditor) start(l reactor.Core, audit replica.Audit) {
	started := a.count.Add(1) <= maxAudits && a.group.Start(func() {
		defer a.count.Add(-1)
		result, err := a.run(&audit)
		if err != nil {
			a.log.Warn("cannot compute an audit checksum: the audit skips this replica",
				"shard", uint64(audit.Shard), "error", err)
			return
		}
		a.stats.states.Add(1)
		l.Put(reactor.Event{Do: func(c *core.Core) error {
			c.Audited(audit.Shard, audit.Index, result)
			return nil
		}})
	})
	if !started {
		a.count.Add(-1)
		_ = audit.View.Close() // a view of memory: nothing is lost
	}
}

// run computes one replica's result for an audit: its checksum, and whether its search indexes are damaged. It first
// waits until no other audit reads, to limit the load on the disk. It closes audit.View in every case.
func (a *auditor) run(audit *replica.Audit) (internode.AuditSum, error) {
	select {
	case a.running <- struct{}{}:
		defer func() { <-a.running }()
	case <-a.group.Stopped():
		return internode.AuditSum{}, errors.Join(group.ErrStopping, audit.View.Close())
	}
	sum, err := a.checksum(audit)
	damaged := err == nil && a.verifyIndexes(audit.Shard)
	return internode.AuditSum{Replica: audit.Replica, Sum: sum, DamagedIndexes: damaged}, err
}

// checksum hashes a replica's state in the engine snapshot audit.View at a limited rate, and closes the snapshot. It
// fails unless that state is at the audit's log index, since only checksums at the same index are comparable.
func (a *auditor) checksum(audit *replica.Audit) (sum uint64, err error) {
	defer func() { err = errors.Join(err, audit.View.Close()) }()
	reader := &pacedReader{
		Reader: audit.View, stop: a.group.Stopped(), limiter: ratelimit.Limiter{BytesPerSecond: auditBytesPerSecond},
	}
	sum, at, err := snapshot.Checksum(reader, audit.Shard)
	if err == nil && at != audit.Index {
		err = fmt.Errorf("the replica is at index %d, expected %d", at, audit.Index)
	}
	return sum, err
}

// reportVerdict logs and counts the outcome of an audit of a shard that this node leads. It only reports: it does not
// quarantine or rebuild replicas.
func (a *auditor) reportVerdict(v *replica.Verdict) {
	log := a.log.With("shard", uint64(v.Shard), "index", uint64(v.Index))
	if len(v.Differ) > 0 {
		a.stats.differences.Add(1)
		log.Error("replicas differ from the majority: they are quarantined and rebuilt", "replicas", v.Differ)
	}
	if v.Undecided {
		a.stats.undecided.Add(1)
		log.Error("NO MAJORITY of the replicas has the same checksum; none is rebuilt: see docs/guides/recovery.md",
			"checksums", v.Sums)
	}
	if v.Complete && len(v.Differ) == 0 && !v.Undecided {
		log.Debug("all replicas agree")
	}
}

// pacedReader reads at a limited speed until it is stopped.
type pacedReader struct {
	engine.Reader
	stop    <-chan struct{}
	limiter ratelimit.Limiter
}

// Scan implements [engine.Reader]. It sleeps after every auditChunkBytes, so that an audit's scan keeps to its rate
// limit. If the node stops meanwhile it returns an error, so that a partial scan never yields a checksum.
func (r *pacedReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	read, stopped := 0, false
	err := r.Reader.Scan(span, func(key, value []byte) bool {
		if read += len(key) + len(value); read >= auditChunkBytes {
			stopped = !clock.SleepUnless(r.stop, r.limiter.Delay(clock.Monotonic(), read))
			read = 0
		}
		return !stopped && visit(key, value)
	})
	if stopped {
		return group.ErrStopping
	}
	return err
}

// Audit starts to compare the replicas of a shard. It returns the index at which they are compared.
func (n *Node) Audit(shard katakv.ShardID) (katakv.Index, error) {
	answer := &n.Ask(n.ctx, internode.AskAudit(shard))[0]
	if answer.Reply.Err != nil {
		return 0, answer.Reply.Err
	}
	return answer.Served.Index, nil
}

// AuditReport returns the result of a shard's last audit, as its leader knows it.
func (n *Node) AuditReport(shard katakv.ShardID) (internode.AuditReport, error) {
	answer := &n.Ask(n.ctx, internode.AskAuditReport(shard))[0]
	if answer.Reply.Err != nil {
		return internode.AuditReport{}, answer.Reply.Err
	}
	return internode.DecodeAuditReport(&answer.Reply)
}
