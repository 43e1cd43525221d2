package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A client whose write times out sends it again. So a write without a request id must not take effect after that: it is
// either proposed soon, or its client learns in time that it never will be. It gets more time only while its client is
// known to be waiting.

// defaultProposeTimeout is how long such a write waits for a leader to propose it by default. The default timeouts of
// clients are 2 s for Jedis, 3 s for go-redis, and a minute for Lettuce; redis-py and ioredis have none. Another leader
// is mostly there within 1 s.
const defaultProposeTimeout = 1500 * time.Millisecond

// ProposeTimeout returns how long a write without a request id waits for a leader to propose it, if requests wait for
// timeout in all. With a longer timeout than the default it grows in proportion, because then the clients are patient.
func ProposeTimeout(timeout time.Duration) time.Duration {
	inProportion := timeout.Milliseconds() * int64(defaultProposeTimeout) / katakv.DefaultRequestTimeout.Milliseconds()
	return min(timeout, max(defaultProposeTimeout, time.Duration(inProportion)))
}

const (
	// graceTime is how long a write may still be proposed after its client was last seen connected. The first extension
	// ends before Jedis times out.
	graceTime = 400 * time.Millisecond
	// maxOvertime is the overtime after which a request gets no more. It is several times what the largest commands
	// take. The time that a script may take is added.
	maxOvertime = 30 * time.Second
	// maxCountTime is how long a request that counts keys may take: a slot may have as many keys as fit on a disk.
	maxCountTime = 10 * time.Minute
	// maxReadTime is how long other requests that read much may take. A million keys take some seconds, and large
	// answers are made and sent one after the other.
	maxReadTime = time.Minute
)

// timing has the deadlines of a group. Once the group is routed, only [policy.decide] moves them.
type timing struct {
	deadline   time.Duration // when the group is answered at the latest
	sendBy     time.Duration // when it fails if no leader has accepted it
	waitsUntil time.Duration // when a blocking command times out
	overtime   time.Duration // how far the deadline was moved because of large work
	extended   int32         // how often the deadline was extended for a long read
	readsAnew  bool          // the node that ran the long read was lost, which justifies one extension while parked
}

// start returns the time from which the request timeout counts.
func (t timing) start(timeout time.Duration) time.Duration { return t.deadline - t.overtime - timeout }

// event is an occasion to move the deadlines of a group.
type event uint8

const (
	deadlinePassed  event = iota // it has no answer
	sendByPassed                 // no leader has accepted it
	keyReserved                  // it has only waited for a key that a cross-shard command has reserved
	tailPostponed                // it is the rest of a pipeline: see restOf
	outcomeUnknown               // it is sent again although an earlier attempt may still take effect
	keptBlocked                  // the leader that refuses it had kept it blocked until then
	clientUnblocked              // see [Router.Unblock]
)

// verdict says whether deadlines move.
type verdict uint8

const (
	keep verdict = iota
	move
	moveIfConnected // unless the client has disconnected; the caller checks that, at the cost of a system call
)

// decision is the result of [policy.decide]. The zero value keeps the deadlines.
type decision struct {
	verdict verdict
	timing
	proposeLater time.Duration // added to [replica.Request.Until], the deadline that the leader enforces
}

// policy has everything besides the group on which its deadlines depend.
type policy struct {
	now, timeout    time.Duration
	scriptTime      time.Duration // how long a script may hold up a request
	allowedOvertime time.Duration // zero unless a live node reports large work
	healthy         bool          // no node is suspected, and this one is below the overload limit
	triedSuspect    bool          // the node to which the group was last sent is suspected
}

// decide returns the deadlines of a group after an event. It is a pure function.
func (p policy) decide(g *group, e event) decision {
	switch e {
	case deadlinePassed:
		return p.onDeadlinePassed(g)
	case sendByPassed:
		return p.onSendByPassed(g)
	case keyReserved:
		return p.onKeyReserved(g)
	case tailPostponed:
		return p.onTailPostponed(g)
	case outcomeUnknown:
		return p.onOutcomeUnknown(g)
	case keptBlocked:
		return p.onKeptBlocked(g)
	case clientUnblocked:
		return p.onClientUnblocked(g)
	}
	return decision{}
}

// moving returns the decision from which a rule starts: it moves the deadlines of g to where they are now.
func moving(g *group) decision { return decision{verdict: move, timing: g.timing} }

// freshDeadline returns the deadline of a request that starts now.
func (p policy) freshDeadline() time.Duration { return p.now + p.timeout }

// onDeadlinePassed gives another request timeout to a blocking command, to a long read, and to a request that large
// work delays.
func (p policy) onDeadlinePassed(g *group) decision {
	d := moving(g)

	// The leader enforces a blocking command's own timeout. The router gives up a request timeout after that.
	mayStillBlock := g.waits() && p.now-p.timeout < g.waitsUntil
	if mayStillBlock {
		d.deadline = p.freshDeadline()
		return d
	}

	usedReadTime := time.Duration(g.extended) * p.timeout
	if usedReadTime < p.extraReadTime(g) {
		d.verdict = moveIfConnected
		d.deadline = p.freshDeadline()
		d.sendBy = d.deadline
		d.extended++
		d.readsAnew = false
		return d
	}

	if g.state == waiting { // no node has the group, so large work is not what delays it
		return decision{}
	}
	return p.withOvertime(g, d)
}

// onSendByPassed gives a write that no leader has accepted in time another graceTime, if its answer can still arrive
// before the deadline, or in overtime.
func (p policy) onSendByPassed(g *group) decision {
	if !p.allowsGrace(g) {
		return decision{}
	}
	d := moving(g)
	d.sendBy = max(p.now, g.sendBy) + graceTime
	d.proposeLater = d.sendBy - g.sendBy

	// The answer needs time too, because a write that times out in flight has an unknown outcome.
	answerBy := d.sendBy + graceTime
	age := answerBy - g.start(p.timeout)
	tooOldToSend := age > p.timeout && !g.maySendLate(age)
	switch {
	case tooOldToSend:
		return decision{}
	case answerBy <= g.deadline:
		return d
	case answerBy <= p.freshDeadline(): // that is as far as overtime moves the deadline
		return p.withOvertime(g, d)
	}
	return decision{}
}

// onKeyReserved restarts the time limits of a write that has only waited for a cross-shard command. A write that may
// have other attempts keeps its limits, since shards remember request ids for a limited time. A blocking command has
// limits of its own.
func (p policy) onKeyReserved(g *group) decision {
	mayHaveOtherAttempts := g.doubtful || g.ids == clientIDs
	if mayHaveOtherAttempts || g.waits() {
		return decision{}
	}
	return p.restart(g)
}

// onTailPostponed restarts the time limits for the rest of a pipeline, unless an earlier attempt may still take effect.
func (p policy) onTailPostponed(g *group) decision {
	if g.doubtful {
		return decision{}
	}
	return p.restart(g)
}

// restart gives a group as much time as a new request. All its deadlines move by the same amount.
func (p policy) restart(g *group) decision {
	delay := p.freshDeadline() - g.deadline
	d := moving(g)
	d.deadline += delay
	d.sendBy += delay
	d.proposeLater = delay
	return d
}

// onOutcomeUnknown limits the retries of a write to the time in which the shard surely remembers its request id.
func (p policy) onOutcomeUnknown(g *group) decision {
	if g.waits() {
		return p.restartSafeTime(g)
	}
	d := moving(g)
	d.sendBy = min(g.sendBy, g.start(p.timeout)+g.safeTime())
	return d
}

// onKeptBlocked lifts the limit that an unknown outcome has put on the retries of a blocking command. A leader that
// kept the command blocked had no stored reply for it, so the safe time starts anew.
func (p policy) onKeptBlocked(g *group) decision {
	limited := g.waits() && g.doubtful
	if !limited {
		return decision{}
	}
	return p.restartSafeTime(g)
}

// restartSafeTime limits the retries of a blocking command to the safe time. That counts from now and not from the
// command's start, because a shard stores the reply only when the wait ends.
func (p policy) restartSafeTime(g *group) decision {
	d := moving(g)
	d.sendBy = min(g.seeksLeaderUntil(p.timeout), p.now+g.safeTime())
	return d
}

// onClientUnblocked leaves a blocking command one request timeout to learn whether it has taken an element.
func (p policy) onClientUnblocked(g *group) decision {
	d := moving(g)
	d.waitsUntil = p.freshDeadline()
	d.sendBy = min(g.sendBy, d.waitsUntil)
	return d
}

// extraReadTime returns how long a group may take beyond the request timeout because it reads much. A parked read gets
// such time only if its leader was busy, or the node that ran it was lost.
func (p policy) extraReadTime(g *group) time.Duration {
	lacksLeader := g.state == waiting && !g.leaderBusy && !g.readsAnew
	if g.writes || lacksLeader || !g.mayReadMuch() {
		return 0
	}
	reading, scripts := maxCountTime, time.Duration(0)
	for i := range g.request.Operations {
		op := &g.request.Operations[i]
		if !op.CountsKeys() {
			reading = maxReadTime
		}
		if op.MayHaveScripts() {
			scripts = p.scriptTime
		}
	}
	return reading + scripts
}

// allowsGrace reports whether a write that no leader has accepted in time may get another graceTime. In a healthy
// cluster or behind large work, it has waited for a locked key, a busy leader or a leader transfer, and most
// applications do not retry an error. It needs a client connection, which is checked before the write is resent.
func (p policy) allowsGrace(g *group) bool {
	behindLargeWork := g.state != waiting && p.allowedOvertime > 0
	delayed := p.healthy || behindLargeWork
	return delayed && !g.doubtful && !g.waits() && g.batch.Client != nil
}

// withOvertime returns d with a deadline one request timeout from now, or the zero decision if g gets no overtime.
//
// A command on a very large collection holds the cores of its shard's replicas for seconds, and through locks it delays
// other shards too. That is no failure. So while a live node reports such work, requests get overtime: they wait beyond
// the request timeout. That also holds if another node has failed, when every quorum may need the busy one.
func (p policy) withOvertime(g *group, d decision) decision {
	usedUp := g.overtime >= p.allowedOvertime
	metFailure := p.triedSuspect || g.doubtful
	changesMap := g.batch != nil && g.batch.Meta
	if usedUp || metFailure || changesMap || g.takesRestorePoint() {
		return decision{}
	}
	d.verdict = moveIfConnected
	d.deadline = p.freshDeadline()
	d.overtime += d.deadline - g.deadline
	return d
}

// maySendLate reports whether a request may be sent at an age above the request timeout. Shards remember request ids
// and aborted transactions only for a limited time, so a late request with a client's id could be executed twice, and a
// late prepare could be accepted after its abort. The router's own ids have no earlier attempt that could be forgotten.
func (g *group) maySendLate(age time.Duration) bool {
	if request := g.batch.request; request != nil && request.Transaction != nil {
		return request.Transaction.Idempotent == nil && age <= txn.AnswerTime
	}
	hasID := func(op command.Operation) bool { return op.Idempotent != nil }
	return g.ids == routerIDs || !slices.ContainsFunc(g.request.Operations, hasID)
}

// safeTime returns for how long a write may be resent under its request id. It is less than half of the id's retention,
// because the shard's clock may run twice as fast, and the loss of a leader is noticed late.
func (g *group) safeTime() time.Duration { return g.request.Operations[0].Idempotent.Retention * 2 / 5 }

// takesRestorePoint reports whether a group holds or resumes writes. Waiting for its lost answer would delay the next
// restore point.
func (g *group) takesRestorePoint() bool {
	first := &g.request.Operations[0]
	return internode.HoldsWrites(first) || internode.ResumesWrites(first)
}

// mayReadMuch reports whether the reads of a request may take long on the leader, judging by their commands or by a
// leader's report that it is busy. Such reads get more time than the request timeout.
func (g *group) mayReadMuch() bool {
	if g.takesRestorePoint() {
		return false
	}
	slow := func(op command.Operation) bool { return !op.Spec.Flags.Has(command.SpecFast) && !op.AsksLeader() }
	return g.leaderBusy || replica.Long(g.request.Operations) || slices.ContainsFunc(g.request.Operations, slow)
}
