package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/retained"
)

// A replica keeps applied entries as long as another member lacks them: the newest in the window, and older ones in
// temporary files. So a member that was away gets only what it has missed, and one that receives a snapshot gets the
// writes that were made meanwhile.
//
//	  oldest     common                base               applied      last
//	----|----------|=====================|===================|==========|
//	    retained.Log, on disk             the window, in memory
//
// common is the position of the member that is furthest behind, among those that can still catch up from the log. The
// leader computes it, and sends it with its heartbeats, so that a successor has the same entries. To give up on a
// member is to leave it out of common: its entries are dropped, and Raft then sends it a snapshot.
//
// Raft never waits for the disk. It gets no entries from a chunk that is not loaded, and is prompted once it is.

const (
	// minWaitingBytes is how much a window may exceed its budget while the disk is busy, if the budget itself is less.
	// So much can be committed at once.
	minWaitingBytes = maxUncommittedBytes
	// commonShare is the share of a window's budget, as a divisor, for entries that all members have. They are kept
	// only so that the window is trimmed in larger steps, for which maxCommonBytes is enough.
	commonShare, maxCommonBytes = 16, 512 << 10
)

// Reasons to give up on a member.
var (
	ErrNoSpaceToRetain = errors.New("the disk has too little free space")
	ErrAwayTooLong     = errors.New("it is unreachable, and a snapshot is smaller by now")
	errSlowToRetain    = errors.New("the disk is too slow")
)

// RetentionDisk is where replicas retain log entries.
type RetentionDisk interface {
	// HasSpace reports whether so many more bytes may be retained.
	HasSpace(bytes int64) bool
	// Create returns a new file. It may block, and only jobs call it.
	Create() (retained.File, error)
}

// RetentionJob asks for a call of Job.Run outside the core. Report the end with [Retention.Finish].
type RetentionJob struct {
	Shard katakv.ShardID
	*retained.Job
}

// Retention decides which applied entries a replica keeps, and where.
type Retention struct {
	cfg  *Config
	raft *raftNode

	// windowLimit is what [Replica.SetWindowLimit] has set.
	windowLimit int
	// inherited is common as of the beginning of this replica's leadership. It stands for members that have not
	// answered since.
	inherited uint64
	// givenUp is above the position of every member on which this replica has given up.
	givenUp uint64
	// writingBytes is the memory of the entries that the running job writes.
	writingBytes int
}

// beginTerm is called when the replica begins to lead.
func (r *Retention) beginTerm() { r.inherited = max(r.raft.window.common, r.oldestPosition()) }

// oldestPosition returns the lowest position from which a member can catch up.
func (r *Retention) oldestPosition() uint64 { return max(r.raft.window.oldest(), r.givenUp) }

// position returns the index after which a member needs the log.
func (r *Retention) position(p *tracker.Progress) uint64 {
	switch {
	case p.State == tracker.StateReplicate:
		return p.Match
	case p.State == tracker.StateSnapshot:
		return p.PendingSnapshot
	case p.Match == 0 && r.inherited >= r.oldestPosition(): // Next is only Raft's guess
		return min(r.inherited, p.Next-1)
	default:
		return p.Next - 1 // after a snapshot, its index
	}
}

// eachFollower visits the progress of the other members, if this replica leads.
func (r *Retention) eachFollower(visit func(id katakv.ReplicaID, p tracker.Progress)) {
	if !r.leads() {
		return
	}
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != uint64(r.raft.id) {
			visit(katakv.ReplicaID(id), p)
		}
	})
}

// leads reports whether Raft's progress of the members is that of a leadership which the replica knows of.
func (r *Retention) leads() bool {
	return r.raft.leads && r.raft.BasicStatus().RaftState == raft.StateLeader
}

// updateCommon computes common on a leader, and drops the retained entries that no member can use. The leader sends
// common in the Index field of its heartbeats, which Raft leaves unused and early releases ignore. coversAll is false
// if a member is left out.
func (r *Retention) updateCommon() (coversAll bool) {
	w, oldest := &r.raft.window, r.oldestPosition()
	coversAll = true
	if r.leads() {
		w.common = w.last()
		r.eachFollower(func(_ katakv.ReplicaID, p tracker.Progress) {
			position := r.position(&p)
			if position >= oldest {
				w.common = min(w.common, position)
			} else {
				coversAll = false
			}
		})
	}
	if w.common < oldest {
		w.retained.Clear()
	}
	w.retained.Release(w.common)
	return coversAll
}

// maintain keeps the window within its budget at the end of a pass, and starts the next job. Entries that all members
// already have may take only a small part of the budget.
func (r *Retention) maintain(out *Output) {
	w, applied := &r.raft.window, uint64(r.raft.applied())
	commonBudget := min(r.cfg.WindowBytes/commonShare, maxCommonBytes)
	if w.bytes > commonBudget || !w.retained.Empty() {
		// A member that is left out may yet acknowledge appends that are on their way, and then fit in the window
		// again.
		coversAll := r.updateCommon()
		if coversAll {
			w.trimCommon(applied, commonBudget)
		}
	}
	add := r.trim(applied)
	if !w.retained.Running() {
		r.start(w.retained.Next(add, r.readers()), out)
	}
}

func (r *Retention) start(job *retained.Job, out *Output) {
	if job != nil {
		out.Retentions = append(out.Retentions, RetentionJob{Shard: r.raft.shard, Job: job})
	}
}

// trim drops the oldest applied entries of a window that exceeds its budget. If a member lacks them, it returns them to
// be written instead, and they stay until they are.
func (r *Retention) trim(applied uint64) retained.Append {
	w, budget := &r.raft.window, max(r.cfg.WindowBytes, r.windowLimit)
	isBusy := w.retained.Running()
	mayWait := isBusy && !w.appliedExceed(applied, budget+r.writingBytes+max(budget, minWaitingBytes))
	if w.bytes <= budget || mayWait {
		return retained.Append{}
	}
	last, bytes := w.surplus(applied, budget)
	for r.isLacked(last) {
		switch {
		case isBusy:
			r.GiveUp(errSlowToRetain)
		case r.cfg.RetentionDisk == nil || !r.cfg.RetentionDisk.HasSpace(int64(bytes)):
			r.GiveUp(ErrNoSpaceToRetain)
		default:
			r.writingBytes = bytes
			return retained.Append{
				Entries: w.entries[:last-w.base], PreviousTerm: w.baseTerm, Create: r.cfg.RetentionDisk.Create,
			}
		}
	}
	w.discard(last)
	return retained.Append{}
}

// isLacked reports whether a member that can catch up needs some of the window's entries up to an index.
func (r *Retention) isLacked(index uint64) bool {
	w := &r.raft.window
	return index > w.base && w.common < index && w.common >= r.oldestPosition()
}

// readers returns the members to which Raft would send retained entries now.
func (r *Retention) readers() (readers []retained.Reader) {
	if r.raft.window.retained.Empty() {
		return nil
	}
	r.eachFollower(func(_ katakv.ReplicaID, p tracker.Progress) {
		switch {
		case p.State == tracker.StateReplicate:
			ahead := int64(min(maxInflightBytes, r.cfg.WindowBytes))
			readers = append(readers, retained.Reader{Next: p.Next, AheadBytes: ahead})
		case !p.IsPaused(): // Raft repeats a probe with each write, until one has entries
			readers = append(readers, retained.Reader{Next: p.Next})
		}
	})
	return readers
}

// Owns reports whether a job is this replica's, and not that of an earlier one of the shard.
func (r *Retention) Owns(job RetentionJob) bool { return job.Of(&r.raft.window.retained) }

// Finish reports the end of the replica's job.
func (r *Retention) Finish() {
	w := &r.raft.window
	r.writingBytes = 0
	err := w.retained.Finish(w.base)
	if err != nil {
		r.cfg.warn(fmt.Sprintf("cannot retain the log of %v, so replicas that are behind need a snapshot: %v",
			r.raft.shard, err))
		r.givenUp = uint64(r.raft.applied())
		return
	}
	w.drop(w.retained.Last())
	// Without a prompt, a follower whose appends are all acknowledged would wait for the next heartbeat or write. The
	// response does not make it seem alive for longer, since Raft counts it as active already.
	var waiting []katakv.ReplicaID
	r.eachFollower(func(id katakv.ReplicaID, p tracker.Progress) {
		isStreaming := p.RecentActive && p.State == tracker.StateReplicate && !p.IsPaused()
		if isStreaming && p.Next <= w.base {
			waiting = append(waiting, id)
		}
	})
	for _, id := range waiting {
		r.raft.imitateHeartbeatResponse(uint64(id))
	}
}

// close frees the files of a replica that is destroyed. If a job is running, [retained.Job.Abandon] does that.
func (r *Retention) close(out *Output) {
	log := &r.raft.window.retained
	log.Clear()
	if !log.Running() {
		r.start(log.Next(retained.Append{}, nil), out)
	}
}

// Bytes returns the size of the retained entries.
func (r *Retention) Bytes() int64 { return r.raft.window.retained.BytesAfter(0) }

// furthestBehind returns the members whose position is common, if this replica leads.
func (r *Retention) furthestBehind() (members []katakv.ReplicaID) {
	r.eachFollower(func(id katakv.ReplicaID, p tracker.Progress) {
		if r.position(&p) == r.raft.window.common {
			members = append(members, id)
		}
	})
	return members
}

// IsSpeculative reports whether the oldest retained entries may never be sent: this replica does not lead, or the
// members that lack them are unreachable.
func (r *Retention) IsSpeculative() bool {
	r.updateCommon()
	for _, id := range r.furthestBehind() {
		if !r.cfg.silent(id) {
			return false
		}
	}
	return true
}

// GiveUp stops keeping entries for the members that are furthest behind. A later pass frees the space.
func (r *Retention) GiveUp(reason error) {
	r.updateCommon()
	for _, id := range r.furthestBehind() {
		r.cfg.warn(fmt.Sprintf("the replica of %v on %v will need a new snapshot, because its log is not retained: %v",
			r.raft.shard, r.cfg.Grants.Node(id), reason))
	}
	r.givenUp = max(r.givenUp, r.raft.window.common+1)
	r.updateCommon()
}

// CatchUp is what the reachable member lacks that is furthest behind its leader.
type CatchUp struct {
	Member katakv.ReplicaID
	// Entries is how many log entries it lacks, including those that its snapshot contains.
	Entries uint64
	// LogBytes is about the size of the entries that it lacks, or will lack after its snapshot.
	LogBytes int64
}

// CatchUp returns the progress of the slowest learner or lagging voter, or the zero value.
func (r *Replica) CatchUp(lagging []katakv.ReplicaID) (slowest CatchUp) {
	w := &r.raft.window
	r.Retention.eachFollower(func(id katakv.ReplicaID, p tracker.Progress) {
		catchesUp := p.IsLearner || slices.Contains(lagging, id) && !r.cfg.silent(id)
		entries := w.last() - min(p.Match, w.last())
		if catchesUp && entries >= slowest.Entries {
			slowest = CatchUp{Member: id, Entries: entries, LogBytes: w.bytesAfter(r.Retention.position(&p))}
		}
	})
	return slowest
}

// IsCopying reports whether this leader is sending a snapshot or retained entries. A successor might have to begin
// again.
func (r *Replica) IsCopying() (copying bool) {
	r.Retention.eachFollower(func(id katakv.ReplicaID, p tracker.Progress) {
		readsDisk := !r.raft.window.retained.Empty() && r.Retention.position(&p) < r.raft.window.base
		copying = copying || (p.State == tracker.StateSnapshot || readsDisk) && !r.cfg.silent(id)
	})
	return copying
}
