package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

const (
	// maxMembers limits a group. Its commit then costs little compared with running the members.
	maxMembers = 256
	// maxBatchCalls limits a batch of independent operations, which the router divides under its lock.
	maxBatchCalls = 1 << 15
	// keyGroups is for how many groups a key that is no longer used still leads to the lane.
	keyGroups = 2
)

var errGone = katakv.Errorf(katakv.CodeClusterDown, "the client has disconnected; nothing was changed")

// Lane executes requests with common keys, one group at a time.
type Lane struct {
	executor *Executor
	host     Host
	number   uint64
	queue    queue

	// step is what the lane does next, after out has its replies; nil: it starts another group.
	step func()
	out  *router.Batch

	workspace *workspace.Workspace
	limits    kv.SandboxLimits
	holding   holding
	// committedAt is when the previous group has committed; zero if none has.
	committedAt time.Duration
	contention  contention
	attempt
}

// attempt is one try to execute a group.
type attempt struct {
	members []*member
	// conflicts is the highest number that a member has had.
	conflicts   int
	reservation reservation
	progress    progress
	schedule    schedule
	watches     []shardWatch
	snapshot    Snapshot // nil unless the only member reads one
}

// Next advances the lane's state machine until it needs a batch executed, and returns that batch for the router. It
// returns nil once no request is left and the lane is idle. The previous batch must have its replies.
func (l *Lane) Next() *router.Batch {
	now := l.host.Monotonic()
	l.executor.locked(func() { l.queue.progressed, l.queue.working = now, true })
	for l.out = nil; l.out == nil; {
		step := l.step
		if l.step = nil; step != nil {
			l.guard(step)
			continue
		}
		if l.executor.becomeIdle(l) {
			return nil
		}
		l.step = l.begin
	}
	now, working := l.host.Monotonic(), l.slow() || l.large()
	l.executor.locked(func() { l.queue.progressed, l.queue.working = now, working })
	return l.out
}

// begin starts an attempt to execute the lane's next group of queued requests (members). It drops those that have
// waited long and whose clients have disconnected, prepares the workspace, and continues with reserving contended keys
// and looking up request ids.
func (l *Lane) begin() {
	hasMemory := l.awaitMemory()
	l.attempt = attempt{members: l.take()}
	l.remove(func(m *member) bool {
		switch {
		case l.abandoned(m):
			m.fail(errGone)
		case !hasMemory:
			m.fail(errNoMemory)
		default:
			return false
		}
		return true
	})
	if len(l.members) == 0 {
		return
	}
	for _, m := range l.members {
		l.conflicts, l.schedule.lead = max(l.conflicts, m.conflicts), max(l.schedule.lead, m.lead)
	}
	topology := l.host.Topology()
	limits := kv.SandboxLimits{
		MaxValueBytes: topology.Map.Settings.MaxValueBytes, FeatureLevel: topology.Map.FeatureLevel,
		Full: l.members[0].full, Journals: topology.Map.Settings.Feed, Subscribers: l.executor.cfg.Subscribers,
		LoadTime: l.executor.cfg.LoadTime, Scripts: l.executor.cfg.Scripts, Accesses: l.executor.cfg.Accesses,
		Standby: topology.Map.Settings.Follow != "", Bloom: topology.Map.Settings.BloomDefaults(),
		TotalBytes: l.executor.cfg.TotalBytes,
	}
	if topology.Map.Settings.PlainDatabase0 == placement.DatabaseSingle && l.members[0].Commands[0].DB != 0 {
		limits.DatabaseZero = slot.Single
	}
	if l.provisional() {
		limits.Scripts = withPollLimit(limits.Scripts)
	}
	// The workspace caches the keys of earlier groups, so it is replaced only if the settings have changed, or if
	// the member's own pipeline may just have changed its keys.
	if l.workspace == nil || limits != l.limits || l.provisional() {
		l.workspace, l.limits = workspace.New(l.number+uint64(l.host.Monotonic()), limits), limits
	}
	l.takeSnapshot()
	l.reserve(func() {
		if len(l.reservation.keys) > 0 { // the clients of the previous group have had time to send more
			l.takeArrivals()
		}
		l.recall()
	})
}

// takeArrivals enlarges the current group with the requests that were queued while its keys were being reserved. It
// keeps their order, and stops at the first that cannot share the group, or that has had a conflict and so needs
// reservations of its own.
func (l *Lane) takeArrivals() {
	l.executor.locked(func() {
		q, before := &l.queue, len(l.members)
		for _, m := range q.waiting {
			if len(l.members) == maxMembers || m.conflicts > 0 || !mayJoin(m, l.members) {
				break
			}
			l.members = append(l.members, m)
		}
		q.waiting = slices.Delete(q.waiting, 0, len(l.members)-before)
	})
}

// take dequeues the requests that the lane executes and commits together next: the longest prefix of its queue that can
// share a transaction, up to maxMembers. It also unregisters the keys that the last keyGroups groups have not used, so
// that requests on those keys can run in other lanes.
func (l *Lane) take() (group []*member) {
	l.executor.locked(func() {
		q := &l.queue
		for _, m := range q.waiting[:min(len(q.waiting), maxMembers)] {
			if len(group) > 0 && !mayJoin(m, group) {
				break
			}
			group = append(group, m)
		}
		q.waiting = slices.Delete(q.waiting, 0, len(group))
		q.groups++
		l.executor.unregisterLocked(l, max(q.groups, keyGroups)-keyGroups)
	})
	return group
}

// mayJoin reports whether a request can share a workspace and a transaction with a group of others. The workspace's
// settings depend on whether the requests use database 0. A request and its own retry must not share a group, because
// both would be executed.
func mayJoin(m *member, group []*member) bool {
	first := group[0]
	return !m.alone && !first.alone && (m.Commands[0].DB == 0) == (first.Commands[0].DB == 0) &&
		(m.id == nil || !slices.ContainsFunc(group, func(other *member) bool { return m.id.equal(other.id) }))
}

// abandoned reports whether a member's client has given up waiting.
func (l *Lane) abandoned(m *member) bool {
	patience := max(router.ProposeTimeout(l.executor.cfg.Timeout)/2, router.StaleTime)
	return l.host.Monotonic()-m.arrived > patience && m.gone()
}

// remove drops the members of the current group for which leaves returns true. leaves is called once for each member,
// in order, and must answer or requeue those that it drops.
func (l *Lane) remove(leaves func(*member) bool) {
	defer panics.Fatal() // recovery from a panic here would answer the dropped members twice
	var kept []*member
	for _, m := range l.members {
		if !leaves(m) {
			kept = append(kept, m)
		}
	}
	l.members = kept
}

// putBack returns the members from a position on to the front of the queue.
func (l *Lane) putBack(from int) {
	l.executor.locked(func() { l.queue.waiting = slices.Insert(l.queue.waiting, 0, l.members[from:]...) })
	l.members = l.members[:from]
}

// send makes operations the lane's next batch for the router, as a transaction unless atomic is nil. It does not block:
// then becomes the lane's next step, and runs once the batch has its replies. Without operations, no batch is sent.
func (l *Lane) send(operations []command.Operation, atomic *router.Atomic, then func([]router.Call)) {
	calls := make([]router.Call, len(operations))
	for i := range operations {
		calls[i].Operation = operations[i]
	}
	l.sendCalls(calls, atomic, func() { then(calls) })
}

func (l *Lane) sendCalls(calls []router.Call, atomic *router.Atomic, then func()) {
	if l.step = then; len(calls) == 0 {
		return
	}
	if atomic == nil && len(calls) > maxBatchCalls {
		rest := calls[maxBatchCalls:]
		calls, l.step = calls[:maxBatchCalls], func() { l.sendCalls(rest, nil, then) }
	}
	l.out = &router.Batch{Mode: router.Forward, Calls: calls, Atomic: atomic, Client: clients(l.members)}
	l.out.Connected = clients(l.members).connected()
	l.out.Urgent = l.reservation.Priority == txn.LongReservation
	if len(l.members) == 1 {
		l.out.Journey, l.out.Provisional = l.members[0].batch.Journey, l.members[0].batch.Provisional
	}
}

// ask sends independent operations, and calls then with all their replies. A shard postpones operations when its
// response is full. ask resends the operations from the first postponed one on, as long as each round makes progress.
func (l *Lane) ask(operations []command.Operation, then func([]router.Call)) {
	l.send(operations, nil, func(calls []router.Call) {
		at := slices.IndexFunc(calls, func(call router.Call) bool { return call.Postponed() })
		if at <= 0 {
			then(calls)
			return
		}
		l.ask(operations[at:], func(rest []router.Call) { then(append(calls[:at], rest...)) })
	})
}

// require sends independent operations, and calls then with their replies if all succeed. Any error fails the current
// attempt of the group instead.
func (l *Lane) require(operations []command.Operation, then func([]router.Call)) {
	l.ask(operations, func(calls []router.Call) {
		if err := firstError(calls); err != nil {
			l.failed(err)
			return
		}
		then(calls)
	})
}

func firstError(calls []router.Call) *katakv.Error {
	for i := range calls {
		if calls[i].Reply.Kind == command.ReplyError {
			return calls[i].Reply.Err
		}
	}
	return nil
}

func repliesOf(calls []router.Call) []command.Reply {
	replies := make([]command.Reply, len(calls))
	for i := range calls {
		replies[i] = calls[i].Reply
	}
	return replies
}

func inDatabase(database uint8, op command.Operation) command.Operation {
	op.DB = database
	return op
}
