package replica

import (
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// leaderPatience is how long a transaction over several slots may have a record here before the leader treats its
	// coordinator as lost: far longer than the three rounds of consensus that it needs.
	leaderPatience = time.Second
	// followerPatience is the same for followers. By then the leader has tried to finish the transaction. If it does
	// not hear the leader of another slot, the node of a follower may hear both.
	followerPatience = 4 * leaderPatience
	// maxUnfinishedPause is the longest time between two reports of the same transaction. Each takes twice as long as
	// the one before, since the shard of the primary participant may have no leader for a while. Once it has one, the
	// keys should soon be free.
	maxUnfinishedPause = 4 * time.Second
	// lockedLong is after what time locked keys are reported to operators: nearly all transactions are finished far
	// earlier, also when leaders are lost.
	lockedLong = 5 * time.Second
)

// Unfinished is a transaction over several slots whose coordinator has left it unfinished. The node must finish it:
// docs/decisions/0046-transactions-over-shards.md says how.
type Unfinished = kv.Transaction

// unfinished records which transactions this replica has seen, and when it looks for them again.
type unfinished struct {
	seen map[txn.ID]sighting
	look time.Duration
	// lockedSince is that of [Replica.LockedSince].
	lockedSince int64
}

// sighting is when a transaction was first seen, when it was last reported, if ever, and the pause before the next
// report.
type sighting struct {
	first       Time
	last, pause time.Duration
}

// LockedSince returns when this leader first saw the oldest transaction that has locked keys for at least lockedLong,
// by the wall clock in milliseconds since 1970. It returns zero if there is none, or this replica does not lead.
func (r *Replica) LockedSince() int64 {
	if !r.raft.leads || r.raft.state.Meta().Transactions == 0 {
		return 0
	}
	return r.unfinished.lockedSince
}

// looksForUnfinished reports whether it is time to scan for cross-shard transactions whose coordinator may be lost. A
// replica without a leader does not scan: it may have records of transactions that are long finished.
func (r *Replica) looksForUnfinished() bool {
	follows := !r.raft.leads && r.raft.leader != 0 && !r.raft.quarantined
	return r.raft.state.Meta().Transactions > 0 && (r.writes.evaluable || follows) &&
		r.cfg.now().Monotonic >= r.unfinished.look
}

// reportUnfinished periodically scans the shard's cross-shard transactions, and reports those that have been open for
// so long that their coordinator seems lost. The node then finishes them, which frees their locks. Reports of the same
// transaction repeat with exponential backoff. It also updates [Replica.LockedSince].
func (r *Replica) reportUnfinished(out *Output) {
	if !r.looksForUnfinished() {
		if r.raft.state.Meta().Transactions == 0 {
			r.unfinished = unfinished{}
		}
		return
	}
	// Followers wait longer. They act only as a fallback, if the leader's node cannot reach the other shards.
	clocks, patience := r.cfg.now(), followerPatience
	if r.raft.leads {
		patience = leaderPatience
	}
	now := clocks.Monotonic
	all, before := r.raft.state.Transactions(), r.unfinished.seen
	r.unfinished = unfinished{look: now + patience/4, seen: make(map[txn.ID]sighting, len(all))}
	for _, t := range all {
		s, known := before[t.ID]
		pause := max(s.pause, patience)
		switch {
		case !known:
			s.first, s.last = clocks, now
		case now >= s.last+pause:
			s.last, s.pause = now, backoff.Exponential{Max: maxUnfinishedPause}.Next(pause)
			out.Unfinished = append(out.Unfinished, t)
		}
		r.unfinished.seen[t.ID] = s
		if since := s.first.Wall; t.Locks && now-s.first.Monotonic >= lockedLong &&
			(r.unfinished.lockedSince == 0 || since < r.unfinished.lockedSince) {
			r.unfinished.lockedSince = since
		}
	}
}
