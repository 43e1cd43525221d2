package executor

import (
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// Reservations stop writers, but not expiry. If one of a group's keys expires during every attempt, the group is
// scheduled: it runs at a time in the near future, and each leader validates and locks its keys at exactly that time.
// Validation is the same as ever, so a commit that arrives late only risks another conflict.

const (
	// expiriesBeforeSchedule is how many attempts a member loses to expiry first. One may be chance, and a plain retry
	// is faster.
	expiriesBeforeSchedule = 2
	// minLead is the least margin for a scheduled attempt, in milliseconds.
	minLead = 50
	// maxCommitLead is how many milliseconds a scheduled commit is sent ahead at most. A shard without watched keys
	// is prepared at once, and has the transaction aborted after a second.
	maxCommitLead = 800
	// maxLargeCommitLead is the same for a large commit to reserved shards, which takes longer to arrive.
	maxLargeCommitLead = 4000
)

// schedule is what an attempt knows about time. All values are milliseconds.
type schedule struct {
	// lead is how far in the future the members run; zero if the attempt is not scheduled.
	lead int64
	// ranAt is when the group has got its time, and sealedAt when it was sealed. expiry is [kv.Outcome.Expiry].
	ranAt, sealedAt, expiry int64
	// commitLead is how far ahead the commit may be sent.
	commitLead int64
}

// time returns the time for commands, in milliseconds since 1970.
func (l *Lane) time() int64 {
	earliest, latest := l.shardTimes()
	if l.schedule.lead == 0 {
		return earliest
	}
	return latest + l.schedule.lead
}

// applySchedule records the timing of a group that is about to commit, for reschedule. A scheduled group, whose keys
// kept expiring during its attempts, has run at a future time. For such a group it makes the shards delay validation
// until that time. It returns false if no shard would wait because the group has read no key. The group must then run
// again at the present time.
func (l *Lane) applySchedule(o *workspace.Outcome) bool {
	s := &l.schedule
	_, s.sealedAt = l.shardTimes()
	if s.commitLead = maxCommitLead; l.large() {
		s.commitLead = min(maxCommitLead+commitTime(o), maxLargeCommitLead)
	}
	if s.ranAt, s.expiry = o.Time-s.lead, o.Expiry; s.lead == 0 {
		return true
	}
	for i := range o.Watched {
		o.Watched[i].From = o.Time
	}
	for _, m := range l.members {
		m.lead = 0
	}
	return len(o.Watched) > 0
}

// awaitSchedule calls then once it is time to send the commit. A lane has no timer, so it waits for scheduled
// transactions that do nothing.
func (l *Lane) awaitSchedule(watched []txn.WatchedIn, then func()) {
	s := &l.schedule
	if s.lead == 0 {
		then()
		return
	}
	_, now := l.shardTimes()
	sendAt, w := s.ranAt+s.lead-s.commitLead, watched[0]
	if sendAt-now <= minLead {
		then()
		return
	}
	w.Watched = txn.Watched{Key: w.Key, OnlyTime: true, From: min(now+maxCommitLead, sendAt)}
	wait := &router.Atomic{Watched: []txn.WatchedIn{w}, Reserved: true, Alone: true}
	l.send([]command.Operation{txn.Unreserve(w.DB, w.Key, txn.ID{})}, wait, func([]router.Call) {
		if wait.Err != nil || wait.Changed {
			then()
			return
		}
		l.awaitSchedule(watched, then)
	})
}

// reschedule handles a conflict during which a key that the group had read has expired. Reservations cannot prevent
// expiry. So after expiriesBeforeSchedule such conflicts, a request runs at a future time, and the shards validate it
// at exactly that time. The lead is twice the duration of this attempt. It is at least minLead, and leaves at most
// commitLead for the commit.
func (l *Lane) reschedule() {
	s := &l.schedule
	earliest, now := l.shardTimes()
	expired, clocksAgree := s.expiry != 0 && s.expiry <= now, now-earliest <= maxCommitLead
	if !expired || !clocksAgree {
		return
	}
	run := s.sealedAt - s.ranAt + l.progress.computed.Milliseconds() // a run that ends early can wait
	lead := max(min(2*(now-s.ranAt), run+s.commitLead), minLead)
	if l.large() { // it may have noticed the expiry without trying to commit
		lead = run + s.commitLead
	}
	for _, m := range l.members {
		if m.expiries++; m.expiries >= expiriesBeforeSchedule || l.large() {
			m.lead = lead
		}
	}
}
