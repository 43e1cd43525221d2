package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// retryInterval is how long a refused group waits before the router asks the same leader again, unless another
	// leader becomes known earlier.
	retryInterval = 50 * time.Millisecond
	// maxHops is how many times in a row a refused group is resent at once to the leader that the refusal names. Then
	// it waits, so that it does not circle between two nodes that each believe the other to be the leader.
	maxHops = 3
)

// Batch is a series of calls from one client. The router fills in the replies, and returns the batch in Effects.Done
// once every call has one.
type Batch struct {
	Mode  Mode
	Calls []Call
	// Meta sends every operation to the meta shard: changes of the cluster map.
	Meta bool
	// Read is the consistency of the batch's reads. Reads of a shard to which the batch also writes travel with the
	// writes, at LevelStrong. In mode Redirect only the leader answers, whatever Read allows.
	Read katakv.Consistency
	// Session records what the caller has written and seen; nil: there is none. The router reads it for LevelSession,
	// and adds what this batch wrote and saw.
	Session Session
	// Journey records the steps of the batch; nil: it is not traced.
	Journey *journey.Journey
	// Received is when the batch arrived, by the clock of the cores. It limits until when a leader may propose the
	// batch's writes; zero: no limit.
	Received time.Duration
	// Atomic makes the calls one transaction; nil: each takes effect for itself.
	Atomic *Atomic
	// Order is for package pipeline, which sets Serial or Dated on the stages that it makes of the batch.
	Order Order
	// TornReads is the client's recent experience with reads of several shards; nil: it is not kept.
	TornReads *TornReads
	// Serial is set if the calls are for one shard and must stay in order when it is split. Those that then belong to
	// another shard are [Call.Postponed].
	Serial bool
	// Dated is set if the calls are reads that report by [Call.Torn] whether their keys have changed recently.
	Dated bool
	// Client is the connection that waits for the replies; nil: a caller that never goes away.
	Client Client
	// OutlivesClient reports whether the batch must run even if its client has disconnected, provided that it writes.
	// It may be nil, and must not block.
	OutlivesClient func() bool
	// Connected is the monotonic time at which that connection was accepted; zero: unknown.
	Connected time.Duration
	// Probes is set if the caller can find out, by sending replies, whether a client has closed only its sending side.
	// The rest of a stalled pipeline is then left to the caller, as calls that [Call.NeedsProbe].
	Probes bool
	// OnProgress is called by [Batch.ReportProgress], on any goroutine. It may be nil, and must not block.
	OnProgress func()
	// RetryWrites gives every write a request id, so that the router can retry it after a leader failure. It is for
	// callers that do not retry themselves, and costs a record in the shard for each write.
	RetryWrites bool
	// Urgent is set if other requests wait for the caller's long reservations. The batch must not queue behind them, so
	// it bypasses admission control. Its prepares may be large, and have no deadline for being proposed.
	Urgent bool
	// Receiver takes spooled replies; nil: all replies are built in memory. The router does not use it.
	Receiver Receiver
	// Loan, unless nil, is the memory for reads under leases. The caller repays it once it has charged the replies.
	// The router does not use it.
	Loan Loan
	// Fragments, unless nil, is the memory for the replies of a transaction, or of reads that are split over shards,
	// while others are missing. If it is too small, nothing is changed and the router sets Dropped: send it again.
	Fragments kv.Lender
	Dropped   bool
	// Provisional, unless nil, allows provisional replies. Read must be strong then, and no call may block.
	Provisional *Provisional
	// Caller is for the submitter; the router does not use it.
	Caller any

	// request is set if the router has made the batch, for a transaction over several slots.
	request *coordinator.Request
	// after is [replica.Request.After].
	after replica.Barrier
	// staleAt is from when a disconnect of the client means that it may have given up.
	staleAt time.Duration
	// lateAt is when the unanswered prepares of a group of transactions are abandoned; zero: never.
	lateAt time.Duration

	held    time.Duration // since when the batch is held back because of too much load; zero: it is not
	brief   bool          // it blocks a peer's later messages, so long reads must go to the router
	waiting *group        // the group that waits for elements of a list or sorted set; nil: none
	left    int           // groups without an answer
	groups  [4]*group     // memory for the groups of most batches
	// merges has the calls that were split over shards, by position.
	merges map[int]*command.JoinedReply
	// fragmentBytes is the size of the replies to their fragments so far.
	fragmentBytes int
}

// Session records what a caller has written and seen of each shard.
type Session interface {
	// Seen returns the highest applied index that the session has written or seen of a shard. If known is false, the
	// session may have seen any index.
	Seen(katakv.ShardID) (index katakv.Index, known bool)
	// See records an answer.
	See(katakv.Served)
	// Epoch returns the epoch of the newest cluster map by which the session was served.
	Epoch() katakv.Epoch
	// SeeEpoch records the epoch of the map by which a batch was served.
	SeeEpoch(katakv.Epoch)
}

// Client is the connection of a client that waits for a batch.
type Client interface {
	// Gone reports whether the client has disconnected. It does not block.
	Gone() bool
}

// Frame is a message for a peer.
type Frame struct {
	To      katakv.NodeID
	Message wire.Message

	// reads is set for answers to reads, which the peer may ask for again. until is when the router stops to offer an
	// answer to the transport, whose queue was full.
	reads bool
	until time.Duration
}

// Effects is what the caller must do after it has called the router. It belongs to the receiver.
type Effects struct {
	// Submit goes to the local cores, in order.
	Submit []*replica.Request
	// Frames go to peers. Report those that could not be queued with Unsent.
	Frames []Frame
	// Done batches have all their replies.
	Done []*Batch
	// Topology is the new view of the cluster; nil: it has not changed.
	Topology *Topology
	// Delayed, unless nil, must be passed to SendDelayed after MaxDecisionDelay.
	Delayed *coordinator.Request
}

// Router is the state machine. See the package comment.
type Router struct {
	cluster      clusterView
	deadlines    deadlines
	admission    admission
	trace        tracer
	versions     shardVersions
	unsent       unsentFrames
	transactions transactions

	nextForward uint64
	forwards    map[uint64]*group
	// clockLeads has, for each other node, a lower limit for how far its clock is ahead of this node's.
	clockLeads map[katakv.NodeID]clockLead
	// waiting are the forwards from peers that wait here for elements of lists or sorted sets, or for a search.
	waiting map[origin]*group
	// parked are the groups in state waiting, in order of arrival.
	parked []*group
	spare  spareGroups

	// taken counts the batches of clients, and the forwards of them, since the start.
	taken uint64
	now   time.Duration
	// ticked is when Tick was last called. Until carefulUntil, requests may have waited in sockets while the process
	// was paused, so the router checks that their clients are still connected.
	ticked, carefulUntil time.Duration
	// excused is how late the next Tick may be.
	excused time.Duration
	out     Effects
}

// New returns a router without a map. timeout is how long a client waits for an answer; [ProposeTimeout] derives from
// it how long a write may wait to be proposed. boot counts the starts of the node. It is part of the ids of forwards,
// so that the answer to a forward from before a restart is never mistaken for the answer to a newer one.
func New(timeout time.Duration, boot katakv.BootID) *Router {
	r := &Router{
		nextForward: boot.Numbers(),
		forwards:    make(map[uint64]*group),
		clockLeads:  make(map[katakv.NodeID]clockLead),
		waiting:     make(map[origin]*group),
		versions:    make(shardVersions),
	}
	r.cluster = clusterView{
		topology: NewTopology(0, nil, nil), leaders: map[katakv.ShardID]leader{}, suspects: map[katakv.NodeID]bool{},
	}
	r.admission = admission{cluster: &r.cluster, loads: loads{byNode: make(map[katakv.NodeID]*load)}}
	r.deadlines = deadlines{timeout: timeout, now: &r.now, cluster: &r.cluster, admission: &r.admission}
	r.LimitUnsent(0)
	r.trace = tracer{now: &r.now, cluster: &r.cluster}
	r.transactions.coordinator = coordinator.New(boot, r.cluster.homeOf)
	r.transactions.availability = availability{cluster: &r.cluster, now: &r.now}
	r.transactions.coordinator.Placement = &r.transactions.availability
	return r
}

// Effects returns the effects since the last call.
func (r *Router) Effects() Effects {
	r.coordinate()
	r.deadlines.compact()
	out := r.out
	r.out = Effects{}
	return out
}

// Tick runs the router's timers; now is monotonic. It resends messages that the transport has refused, times out
// overdue requests, retries those that wait for a leader, updates admission control, and ticks the transaction
// coordinator.
func (r *Router) Tick(now time.Duration) {
	// A very late tick, unless idling has excused it, means that the process was paused. For a while, writes are then
	// executed only if their clients are still connected.
	r.detectPause(now)
	r.now, r.ticked, r.excused = now, now, 0
	r.out.Frames, r.unsent = append(r.out.Frames, r.unsent.frames...), unsentFrames{maxBytes: r.unsent.maxBytes}
	r.deadlines.expire(r.timeOut)
	r.abandonSharedPrepares()
	// Send a commit decision that waits to share log entries with the next transaction. The core that has its timer may
	// be busy.
	r.SendDelayed(r.transactions.delayed)
	r.retryParked(func(g *group) bool { return g.retryAt <= now })
	r.admission.loads.update(now)
	r.releaseHeld()
	r.setCoordinatorTime()
	// While a node reports large work, transactions wait this long after their deadline for an attempt under way.
	r.transactions.coordinator.Overtime = r.deadlines.allowedOvertime()
	r.transactions.coordinator.Tick()
}

// AwaitsTick reports whether a request may need the next Tick in order to proceed, and not only to time out.
func (r *Router) AwaitsTick() bool {
	return len(r.parked) > 0 || len(r.unsent.frames) > 0 || r.admission.held > 0 || r.Coordinates()
}

// Taken returns how many batches of clients, and forwards of them, have arrived.
func (r *Router) Taken() uint64 { return r.taken }

// countTaken counts a batch or forward as client traffic. Requests that name a shard are left out: nodes send them for
// themselves, as each second for an archive, and they must not keep an idle node awake.
func (r *Router) countTaken(first *command.Operation) {
	if !first.NamesShard() {
		r.taken++
	}
}

// Refused returns how many batches were refused because nodes had too much to do.
func (r *Router) Refused() uint64 { return r.admission.refused }

// Start accepts a client's batch, and routes it unless admission control queues it. The batch appears in Effects.Done
// once it has all its replies. now is monotonic. Shortly after a pause of the process, writes whose clients have
// disconnected are dropped, because those clients may have retried elsewhere.
func (r *Router) Start(now time.Duration, b *Batch) {
	r.now = now
	// The count of client traffic keeps the node from going idle.
	if len(b.Calls) > 0 {
		r.countTaken(&b.Calls[0].Operation)
	}
	refusal := r.cluster.topology.Loading()
	changesMap := b.Meta && r.cluster.topology.Map != nil
	if refusal != nil && !changesMap {
		b.Refuse(refusal)
		r.out.Done = append(r.out.Done, b)
		return
	}
	r.detectPause(now)
	b.staleAt = r.staleAt(b)
	if b.Waits() { // a blocking command costs nothing while it waits, so admission control ignores it
		r.begin(b)
		return
	}
	r.admission.clients++
	if !r.admission.hold(b, now) {
		r.begin(b)
	}
}

// begin divides an admitted batch into one request (group) for each shard, sets their deadlines and routes them. An
// atomic batch goes to the transaction coordinator instead.
func (r *Router) begin(b *Batch) {
	r.SendDelayed(r.transactions.delayed)
	if b.Atomic != nil {
		r.beginTransaction(b)
		return
	}
	groups := r.split(b)
	b.left = len(groups)
	// The usual batch has one group, whose own memory saves an allocation here.
	if len(groups) == 1 && r.out.Submit == nil {
		r.out.Submit = groups[0].first.submit[:0]
	}
	r.out.Submit = slices.Grow(r.out.Submit, len(groups))
	r.trace.received(b)
	if len(groups) == 0 {
		r.admission.clients--
		r.out.Done = append(r.out.Done, b)
		return
	}
	for _, g := range groups {
		g.request.Caller = g
		r.deadlines.set(g, b)
		r.beginWait(g)
		r.allowAnyReplica(g, b)
		r.trace.routed(g)
		r.deadlines.add(g)
		r.routeUnlessAbandoned(g)
	}
}

// route sends the operations for one shard (a group) to its leader: to the local core, or to another node by
// forwarding. On the cluster port the client gets MOVED instead of a forward. Reads may go to a follower if their
// consistency allows it. Without a reachable leader, the group is parked for a retry. A peer's forward is never
// forwarded again, so that it cannot circle between nodes.
func (r *Router) route(g *group) {
	if r.misplaced(g) {
		r.regroup(g)
		return
	}
	if g.waitExpired(r.now) {
		g.request.Until = pastDeadline // the leader must not block it again, even if that node's clock is unknown
	}
	l := r.cluster.leaders[g.request.Shard]
	switch {
	case g.request.Read.Anywhere() && r.routeToAnyReplica(g):
	case l.node == 0 || r.cluster.topology.Node(l.node) == nil: // the map has no such node, yet or any more
		g.leaderBusy = false
		r.park(g)
	case l.node == r.cluster.self:
		r.submit(g)
	case g.batch == nil:
		r.answerForward(g, &wire.ForwardReply{Err: r.cluster.notLeader(g.request.Shard)})
	case g.batch.Mode == Redirect:
		r.redirect(g, l.node)
	// A write that is sent to a suspected node would probably end with an unknown outcome.
	case r.cluster.suspects[l.node]:
		g.leaderBusy = false
		r.park(g)
	default:
		r.send(g, l.node)
	}
}

// submit gives a group to the local core.
func (r *Router) submit(g *group) {
	g.state, g.tried = submitted, r.cluster.self
	r.admission.loads.begin(g, r.cluster.self)
	r.trace.beginLeg(g, journey.Queued)
	if g.batch != nil {
		g.batch.markProvisional(&g.request)
	}
	r.out.Submit = append(r.out.Submit, &g.request)
}

// redirect answers every call of a group with CodeMoved and the node to ask instead.
func (r *Router) redirect(g *group, node katakv.NodeID) {
	replies := make([]command.Reply, len(g.request.Operations))
	for i := range replies {
		err := katakv.Errorf(katakv.CodeMoved, "ask the node that leads the slot")
		err.Slot, err.Leader = g.request.Operations[i].Slot(), node
		replies[i] = command.ErrorReply(err)
	}
	r.answerCalls(g, replies)
}

// park makes a request to a shard wait until a new leader is known or retryInterval is over. Two kinds fail instead. A
// peer's forward is refused, because the peer's own router does the waiting. A prepare that several transactions share
// fails, because some of them may not need this shard.
func (r *Router) park(g *group) {
	if g.batch == nil {
		r.answerForward(g, &wire.ForwardReply{Err: r.cluster.notLeader(g.request.Shard)})
		return
	}
	if g.batch.request != nil {
		// A shard that delays the coordinator's requests suspends group commit.
		r.transactions.availability.recordOutage()
	}
	if g.isSharedPrepare() {
		r.fail(g, r.cluster.noLeader(g))
		return
	}
	r.admission.loads.end(g, false)
	g.state, g.retryAt = waiting, r.now+retryInterval
	r.trace.waiting(g)
	r.parked = append(r.parked, g)
}

// retryParked goes through the requests that wait for a leader, in order. It fails those that have waited for too long
// and get no extension, routes again those for which due returns true, and keeps the rest.
func (r *Router) retryParked(due func(*group) bool) {
	// Routing may park a request again, so the loop works on a detached list.
	parked := r.parked
	r.parked = nil
	for _, g := range parked {
		switch {
		case g.state != waiting:
		case g.sendBy <= r.now && !r.deadlines.adjust(g, sendByPassed):
			r.fail(g, r.cluster.noLeader(g))
		case due(g):
			r.routeUnlessAbandoned(g)
		default:
			r.parked = append(r.parked, g)
		}
	}
}

// timeOut fails a request to a shard whose deadline has passed, with an error that says whether it may have taken
// effect. A forwarded search is also canceled at the peer.
func (r *Router) timeOut(g *group) {
	r.trace.step(g, journey.Step{Kind: journey.Expired})
	if g.state == forwarded && g.request.Searches() {
		r.endWait(g)
	}
	// Reads change nothing, and a parked write that is not doubtful was refused in every attempt. Only these may get an
	// error that says that nothing was changed.
	if g.state == waiting && !g.doubtful || !g.writes {
		r.fail(g, r.cluster.unanswered(g))
		return
	}
	// The write may have reached a leader.
	r.fail(g, katakv.Errorf(katakv.CodeUnknown,
		"no answer within %v; the write may or may not take effect: %s", r.deadlines.timeout, g.advice()))
}

// Completed handles the results of requests that the local cores have finished. A result goes to the peer that
// forwarded the request, or into the client's batch. An error may lead to a retry at another leader. Afterwards,
// batches that admission control has queued may start.
func (r *Router) Completed(now time.Duration, completions []replica.Completion) {
	r.now = now
	r.out.Done = slices.Grow(r.out.Done, len(completions))
	for i := range completions {
		c := &completions[i]
		if c.Request.Cancels != nil {
			continue // the cancellation of a blocking command has no answer of its own
		}
		g := c.Request.Caller.(*group)
		if g.state == submitted {
			r.trace.completed(g)
		}
		switch {
		case g.state != submitted: // a late result: the request has timed out or was canceled
		case g.batch == nil:
			if c.Err != nil && c.Err.Code == katakv.CodeNotLeader {
				c.Err = r.cluster.notLeader(c.Request.Shard)
			}
			r.answerForward(g, &wire.ForwardReply{
				Index: c.Index, Consistency: c.Consistency, Age: c.Age, Replies: c.Replies, Err: c.Err,
			})
		case c.Err != nil:
			r.refusedAt(g, c.Index, c.Err)
		// The replies were the streams' last ids for an XREAD with $, which learnLastIDs has continued.
		case r.learnLastIDs(g, c.Replies):
		case !g.writes && r.endedEarly(g, c.Replies): // a blocking read too large to wait in the core is polled
			r.refused(g, katakv.Errorf(katakv.CodeTryAgain, "%v has no new entries yet: retry", g.request.Shard))
		default:
			g.served = katakv.Served{
				Shard: g.request.Shard, Index: c.Index, Node: r.cluster.self, Level: c.Consistency, Age: c.Age,
			}
			if c.Provisional {
				g.batch.Provisional.record(g.served)
			}
			// This must be decided first, because answerCalls clears g.batch.
			onlySubmitted := g.wasOnlySubmitted()
			r.answerCalls(g, c.Replies)
			if onlySubmitted {
				g.state = reusable
			}
		}
	}
	r.deadlines.dropAnswered(r.spare.put)
	r.releaseHeld()
}

// refusedAt handles a leader's refusal. A nonzero index says that the leader had kept a blocking command waiting.
func (r *Router) refusedAt(g *group, index katakv.Index, err *katakv.Error) {
	if index != 0 {
		r.deadlines.adjust(g, keptBlocked)
	}
	r.refused(g, err)
}

// refused handles an error for a whole request to a shard (a group), from a leader or a lost connection. If nothing was
// changed, or a retry is safe, the request is sent to another leader or waits for one. Otherwise its operations fail.
//
// Invariant: a write takes effect at most once. It is sent again only if every earlier attempt is known to have had no
// effect, or if it has a request id by which the shard recognizes the duplicate.
func (r *Router) refused(g *group, err *katakv.Error) {
	// The leader has not proposed the write by its deadline: it was too slow (overdue), or a cross-shard command had
	// reserved a key (reserved). Such a write may get more time.
	overdue, reserved := err.Code == subcode.Overdue, err.Code == subcode.Reserved
	if overdue || reserved { // only the router acts on these; its callers compare public codes
		err = &katakv.Error{Code: subcode.Public(err.Code), Message: err.Message}
	}
	r.trace.step(g, journey.Step{Kind: journey.Refused, Peer: g.tried, Code: err.Code})
	g.requireLeader()
	r.admission.loads.end(g, false)
	if g.wait == unblocked && r.refusedUnblocked(g, err) {
		return
	}
	switch err.Code {
	case katakv.CodeNotLeader, katakv.CodeTryAgain, katakv.CodeLoading:
		// These codes guarantee that this attempt was not applied and never will be, so any write may be resent.
		if reserved {
			r.deadlines.adjust(g, keyReserved)
		}
		g.leaderBusy = !g.writes && err.Code == katakv.CodeTryAgain
		l := r.cluster.leaders[g.request.Shard]
		g.hops++
		// Every maxHops-th retry waits, so that two nodes that name each other as the leader cause no busy loop.
		if l.node != 0 && l.node != g.tried && g.hops%maxHops != 0 {
			r.route(g)
			return
		}
		r.park(g)
	case katakv.CodeUnknown:
		// The attempt may be in a log, and a later leader may commit it. Resent without a request id, an INCR could
		// count twice, so then the client gets the unknown outcome.
		if !g.writes {
			r.park(g)
			return
		}
		if g.mayRepeat() {
			r.deadlines.markDoubtful(g)
			r.park(g)
			return
		}
		r.fail(g, err)
	default:
		if overdue && r.deadlines.adjust(g, sendByPassed) {
			g.request.Waited = r.now - g.start(r.deadlines.timeout) // it keeps its place in the leader's queue
			r.routeUnlessAbandoned(g)
			return
		}
		// A leader cancels the blocking commands of a node that it suspects, although their clients may still wait.
		if g.waits() && !overdue && g.state == forwarded && err.Code == katakv.CodeClusterDown {
			r.park(g)
			return
		}
		r.fail(g, err)
	}
}

// fail answers every operation of a request to a shard (a group) with err, to the client or to the peer that forwarded
// it.
func (r *Router) fail(g *group, err *katakv.Error) {
	delete(r.forwards, g.forward)
	if g.batch == nil {
		r.answerForward(g, &wire.ForwardReply{Err: err})
		return
	}
	// err describes only the last attempt. If it said "not applied", the client would repeat a write that an earlier
	// attempt may still apply.
	if g.doubtful {
		err = g.unknownOutcome(err)
	}
	r.answerCalls(g, slices.Repeat([]command.Reply{command.ErrorReply(err)}, len(g.request.Operations)))
}
