package replica

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// ReadLease lets other goroutines answer strong reads of a shard without its leader's core. It names the voters behind
// the leader's lease, and the state that the engine holds. It is immutable: the core replaces or withdraws it.
//
// A reader loads the read lease, checks that it has not expired, reads, and then checks that the same one is still
// published:
//
//	core:     withdraws | applies, commits | publishes the next
//	reader:   loads - unexpired? - reads - still published?
//
// So everything that was read belongs to one state, the one at the read lease's index. The expiry must be checked
// before the engine is read. The read is then correct for the moment of the check, and a pause after it does no harm.
type ReadLease struct {
	*leaseQuorum
	applied   katakv.Index
	keyPace   stampClock // moves the clock by which keys expire
	agreement ClockAgreement
	ahead     time.Duration // of the wall clock before the monotonic one: see [Time.Judged]
	recent    kv.Recent     // the locks and deletions of the state
}

// ReadLeases is where replicas publish their read leases.
type ReadLeases interface {
	// Put replaces the read lease of a shard; nil withdraws it. Once it has returned, no reader can take the old one.
	Put(shard katakv.ShardID, t *ReadLease)
}

// Prepare makes answers ready for reads under the read lease. now is a time after they were received.
func (t *ReadLease) Prepare(answers *kv.Answers, now Time) {
	answers.SetRecent(&t.recent) // the locks and latest writes as of the read lease
	// The highest time that the shard's expiry clock may have reached decides which keys may have expired.
	answers.SetLatestTime(t.keyPace.highest(now.Judged(t.agreement, t.ahead)))
}

// Read executes a read under the read lease, outside the core. answers gives access to the engine, and must have been
// prepared by this lease last. If the read meets a key that may have expired since the last entry, or that a
// transaction has locked, [kv.NeedsLeader] is true of its reply, and the leader must answer instead. The same holds for
// a read of all keys while any may be locked.
func (t *ReadLease) Read(answers *kv.Answers, op *command.Operation) command.Reply {
	if t.recent.HasLocks() && op.UsesKeyspace() {
		return kv.AskLeader()
	}
	return answers.Read(t.state, op)
}

// Shard returns the shard of the replica that has published the read lease.
func (t *ReadLease) Shard() katakv.ShardID { return t.state.Shard() }

// Term returns the term in which that replica leads.
func (t *ReadLease) Term() katakv.Term { return t.term }

// Applied returns the applied index of the state that the read lease stands for.
func (t *ReadLease) Applied() katakv.Index { return t.applied }

// withdrawReadLease removes the published read lease. Call it before anything changes that the read lease describes.
func (l *Lease) withdrawReadLease() {
	if l.published {
		l.published = false
		l.cfg.ReadLeases.Put(l.raft.shard, nil)
	}
}

// ResetReadLease withdraws the read lease and drops the cached quorum. The next read lease, which Finish publishes, is
// built from the current voters, grant series and shard state.
func (l *Lease) ResetReadLease() {
	l.withdrawReadLease()
	l.quorum = nil
}

// publishReadLease publishes a read lease, which lets other goroutines serve strong reads without the core, if this
// replica may have one and none is published. keyPace is the shard's expiry clock. The engine must hold exactly what is
// applied.
func (l *Lease) publishReadLease(keyPace *stampClock) {
	// A leader with a slow disk may know entries as committed that it has not applied, since a majority has them
	// without it. Followers may serve reads that include those entries, so the leader withdraws the read lease for its
	// older state. No message of this pass contains a later commit index than stored.hardState.
	if uint64(l.raft.applied()) < l.raft.stored.hardState.GetCommit() {
		l.withdrawReadLease()
		return
	}
	if l.published || l.cfg.ReadLeases == nil || !l.possible() {
		return
	}
	l.published = true
	now := l.cfg.now()
	l.cfg.ReadLeases.Put(l.raft.shard, &ReadLease{
		leaseQuorum: l.currentQuorum(), applied: l.raft.applied(), keyPace: *keyPace,
		agreement: now.Agreement, ahead: now.WallAhead(), recent: l.raft.state.Recent(),
	})
}
