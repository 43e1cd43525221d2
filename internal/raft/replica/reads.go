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
//	queue -- ask(context) --> asking -- the leader answers index --> confirmed -- applied >= index --> answered
//
// A round makes sure of the commit index: a leader asks a quorum whether it still leads, a follower asks the leader.
// There is at most one round at a time, and what arrives meanwhile shares the next one. Reads below LevelStrong begin
// in local, and need a round only if the state turns out to be too old; see local_reads.go.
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
	awaitingStatus []read       // ask for the shard's status, and wait until it is what they want
	awaitingTxns   []read       // read all keys, and wait until prepared transactions are decided; see locked.go
	awaitingApply  []read       // have replies that depend on entries which are not applied yet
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
}

// confirmedRead holds the reads of a round that has ended. They may run once index is applied. That index covers
// everything that was acknowledged before sent, when the round began.
type confirmedRead struct {
	index katakv.Index
	sent  time.Duration
	reads []read
}

// next starts a round with everything queued and returns its context. It returns false if there is nothing to ask, or a
// round is under way.
func (r *reads) next(now time.Duration) ([]byte, bool) {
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

// confirm ends the round with the commit index that it asked for, and returns the other members' requests that this
// index answers. Answers to earlier rounds are ignored.
func (r *reads) confirm(context []byte, index katakv.Index) []indexRequest {
	if len(context) != contextBytes || binary.BigEndian.Uint64(context) != r.context || !r.inRound {
		return nil
	}
	now := confirmedRead{index: index, sent: r.sent, reads: r.asking}
	if n := len(r.confirmed); n > 0 && len(r.confirmed[n-1].reads) == 0 {
		r.confirmed = r.confirmed[:n-1] // it only says how fresh the state is, and this one says more
	}
	r.confirmed = append(r.confirmed, now)
	answered := r.roundRequests
	r.asking, r.roundRequests, r.inRound = nil, nil, false
	return answered
}

// tick ages the round, and restarts one that takes too long. It returns the reads that have waited here for too long.
func (r *reads) tick(now time.Duration) []read {
	r.refresh = r.refresh || len(r.behind) > 0
	if r.inRound {
		r.age++
		if r.age >= readRetryTicks {
			r.restart()
		}
	}
	return r.overdue(now)
}

// restart cancels the round. Its reads and index requests return to their queues, for the next one.
func (r *reads) restart() {
	if !r.inRound {
		return
	}
	r.queue = append(r.asking, r.queue...)
	r.indexRequests = append(r.roundRequests, r.indexRequests...)
	r.asking, r.roundRequests, r.inRound = nil, nil, false
}

// overdue removes and returns the reads that have waited here for too long.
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

// ready removes and returns the reads that may run at the applied index. It also records how fresh the state is now.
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

// leaderLost removes and returns the reads that must be refused when this replica stops leading: those that only a
// leader may answer, unless a round has confirmed them, those whose replies were evaluated in this leadership, and
// those that may wait, since only a leader hears of all changes. Of the others, those that are not confirmed ask the
// new leader.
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
