package replica

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// readRetryTicks is how long a round may take before it is tried again with a new context: its messages may have been
// lost.
const readRetryTicks = 3

// reads holds the reads that have no answer yet, and other members' requests for the read index.
//
//	queue -- a round begins --> asking -- it yields an index --> confirmed -- applied >= index --> answered
//
// A round (Raft's ReadIndex) finds a commit index that covers all acknowledged writes. A leader confirms by its lease
// or by a quorum that it still leads, and a follower asks the leader. There is at most one round at a time, and what
// arrives meanwhile shares the next one. Reads below LevelStrong begin in local, and need a round only if the state
// turns out to be too old; see local_reads.go.
type reads struct {
	queue  []read
	asking []read
	// indexRequests are other members' queued requests for the read index, and roundRequests those that the present
	// round answers; see read_index.go.
	indexRequests []indexRequest
	roundRequests []indexRequest

	inRound bool          // a round is under way
	refresh bool          // begin another round although no read waits for it, to learn how fresh the state is
	context uint64        // number of the last round; never used twice in a replica's life
	sent    time.Duration // when that round began
	age     int           // ticks since then

	confirmed      []confirmedRead
	local          []read       // new in this pass, below LevelStrong
	behind         []read       // wait until the index of their session is applied
	awaitingStatus []read       // long polls for the shard's status, and rounds of consistent snapshots
	awaitingTxns   []read       // read all keys, and wait until prepared transactions are decided; see locked.go
	awaitingApply  []read       // have replies that depend on unapplied entries, or wait for the next pass
	preparedBytes  int          // of the replies of all reads with prepared replies
	checkedAt      katakv.Index // the applied index when behind was last checked
	fresh          freshness
}

// read is a request that waits for a confirmed or applied index, or for the status of the shard.
type read struct {
	*Request
	until        time.Duration // when it stops waiting here; zero: no limit, since only the leader may answer it
	preparedUpTo katakv.Index  // it waits for the transactions prepared up to this index; zero: not known yet
	prepared     *prepared     // its replies, if it was evaluated like a write and changed nothing; nil: not read yet
	waited       bool          // it has found nothing before, and has waited for a change: see awaitEntries
	forks        bool          // it is provisional, and takes too long for the core
}

// confirmedRead holds the reads of a round that has ended. They may run once index is applied. That index covers
// everything that was acknowledged before sent, when the round began.
type confirmedRead struct {
	index katakv.Index
	sent  time.Duration
	reads []read
}

// startRound starts a read index round for all queued reads and followers' index requests. It returns the round's
// context, a unique number by which the response is matched. It returns false if nothing is queued, or a round is under
// way. Reads that arrive later must wait for the next round, since this one's index may miss writes that were
// acknowledged before them.
func (r *reads) startRound(now time.Duration) ([]byte, bool) {
	if !r.startable() {
		return nil, false
	}
	r.asking, r.queue = r.queue, nil
	r.roundRequests, r.indexRequests = r.indexRequests, nil
	r.inRound, r.refresh = true, false
	r.age, r.sent = 0, now
	r.context++
	return binary.BigEndian.AppendUint64(nil, r.context), true
}

// startable reports whether a round is wanted and none is under way.
func (r *reads) startable() bool {
	return !r.inRound && (len(r.queue) > 0 || len(r.indexRequests) > 0 || r.refresh)
}

// confirm ends the read index round that context identifies: its reads may run once index is applied. It returns the
// followers' requests that this index answers. Responses to earlier rounds are ignored.
func (r *reads) confirm(context []byte, index katakv.Index) []indexRequest {
	if len(context) != contextBytes || binary.BigEndian.Uint64(context) != r.context || !r.inRound {
		return nil
	}
	now := confirmedRead{index: index, sent: r.sent, reads: r.asking}
	if n := len(r.confirmed); n > 0 && len(r.confirmed[n-1].reads) == 0 {
		r.confirmed = r.confirmed[:n-1] // a round without reads only proves freshness, as this newer one does
	}
	r.confirmed = append(r.confirmed, now)
	answered := r.roundRequests
	r.asking, r.roundRequests, r.inRound = nil, nil, false
	return answered
}

// tick restarts a read index round that has taken readRetryTicks, since its messages may be lost. It removes and
// returns the reads whose wait on this replica has timed out, to be sent to the leader.
func (r *reads) tick(now time.Duration) []read {
	// While session reads wait for an index, further rounds make the leader send its commit index.
	r.refresh = r.refresh || len(r.behind) > 0
	if r.inRound {
		r.age++
		if r.age >= readRetryTicks {
			r.restart()
		}
	}
	return r.overdue(now)
}

// restart cancels the current read index round, after a timeout or a change of leader. Its reads and index requests
// return to the front of their queues, for the next round.
func (r *reads) restart() {
	if !r.inRound {
		return
	}
	r.queue = append(r.asking, r.queue...)
	r.indexRequests = append(r.roundRequests, r.indexRequests...)
	r.asking, r.roundRequests, r.inRound = nil, nil, false
}

// overdue removes and returns the reads that have waited on this replica beyond their deadline, so that the leader can
// answer them instead. Reads that only the leader may answer have no deadline.
func (r *reads) overdue(now time.Duration) []read {
	var out []read
	late := func(q read) bool {
		if q.until == 0 || q.until > now {
			return false
		}
		out = append(out, q)
		return true
	}
	r.queue = slices.DeleteFunc(r.queue, late)
	r.asking = slices.DeleteFunc(r.asking, late)
	r.local = slices.DeleteFunc(r.local, late)
	r.behind = slices.DeleteFunc(r.behind, late)
	for i := range r.confirmed {
		r.confirmed[i].reads = slices.DeleteFunc(r.confirmed[i].reads, late)
	}
	return out
}

// ready removes and returns the reads whose confirmed read index is now applied. The state then includes every write
// that was acknowledged before their round began, which is recorded as its freshness for bounded reads.
func (r *reads) ready(applied katakv.Index) []read {
	var out []read
	n := 0
	for n < len(r.confirmed) && r.confirmed[n].index <= applied {
		out = append(out, r.confirmed[n].reads...)
		r.fresh.record(r.confirmed[n].sent)
		n++
	}
	if n > 0 {
		rest := copy(r.confirmed, r.confirmed[n:])
		clear(r.confirmed[rest:])
		r.confirmed = r.confirmed[:rest]
	}
	return out
}

// leaderLost removes and returns the reads that must be refused when this replica stops leading. Those are reads whose
// replies were evaluated in this leadership, reads that wait for something that only a leader sees, and queued reads
// that only a leader may answer.
//
// Other reads with a confirmed read index stay, since that index remains valid. So do reads that any replica may
// answer: they get their index from the new leader.
func (r *reads) leaderLost() []read {
	r.restart()
	out := slices.Concat(r.awaitingStatus, r.awaitingTxns, r.awaitingApply)
	r.awaitingStatus, r.awaitingTxns, r.awaitingApply, r.preparedBytes = nil, nil, nil, 0
	for i := range r.confirmed {
		r.confirmed[i].reads = slices.DeleteFunc(r.confirmed[i].reads, func(q read) bool {
			lost := q.prepared != nil || q.waits()
			if lost {
				out = append(out, q)
			}
			return lost
		})
	}
	r.queue = slices.DeleteFunc(r.queue, func(q read) bool {
		if q.prepared == nil && q.Read.Anywhere() {
			return false
		}
		out = append(out, q)
		return true
	})
	return out
}

// all removes and returns every read that has no answer yet.
func (r *reads) all() []read {
	r.restart()
	out := slices.Concat(r.queue, r.local, r.behind, r.awaitingStatus, r.awaitingTxns, r.awaitingApply)
	for i := range r.confirmed {
		out = append(out, r.confirmed[i].reads...)
	}
	r.queue, r.local, r.behind, r.awaitingStatus, r.awaitingTxns = nil, nil, nil, nil, nil
	r.awaitingApply, r.preparedBytes, r.confirmed = nil, 0, nil
	return out
}

// statusOverdue reports whether a read that waits for a status of the shard must get the present one now.
func (r *reads) statusOverdue(now time.Duration) bool {
	return slices.ContainsFunc(r.awaitingStatus, func(q read) bool { return q.until <= now })
}

// busy reports whether any read or index request has no answer yet.
func (r *reads) busy() bool {
	return r.inRound || r.startable() || len(r.local) > 0 || len(r.behind) > 0 ||
		len(r.awaitingStatus) > 0 || len(r.awaitingTxns) > 0 || len(r.awaitingApply) > 0 || len(r.confirmed) > 0
}

// waiting reports whether a read waits until more entries are applied.
func (r *reads) waiting(applied katakv.Index) bool {
	return len(r.behind) > 0 || len(r.confirmed) > 0 ||
		slices.ContainsFunc(r.local, func(q read) bool { return q.Index > applied })
}
