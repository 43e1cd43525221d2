package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// maxLaneKeys is how many keys of a request choose its lane. Queue libraries name up to about 15.
	maxLaneKeys = 32
	// laneLinger is how long an idle lane keeps its workspace. By then the local replicas have applied its writes.
	laneLinger = 500 * time.Millisecond
	// maxIdleLanes and maxIdleBytes limit the number of idle lanes, and what each of them caches.
	maxIdleLanes, maxIdleBytes = 128, 1 << 20
)

// Host is the node on which an executor runs.
type Host interface {
	Topology() *router.Topology
	Monotonic() time.Duration
	// ClusterTime returns milliseconds since 1970, and whether the clocks of a majority agree on them.
	ClusterTime() (now int64, agreed bool)
	// Compute calls run with a snapshot of the node's engine, or with nil. It may wait for a free CPU first.
	Compute(run func(snapshot engine.Reader))
	// Drive starts to execute the batches of a lane, one at a time, until [Lane.Next] returns nil.
	Drive(*Lane)
}

// Config configures an executor.
type Config struct {
	Host Host
	// Lock guards the queues; nil if there is only one goroutine.
	Lock interface {
		Lock()
		Unlock()
	}
	// Boot counts the starts of the node, so that no reservation reuses the id of an earlier one.
	Boot katakv.BootID
	// Timeout is the node's request timeout.
	Timeout time.Duration
	// Reserve returns an empty reservation; nil: memory has no limit.
	Reserve func() Memory
	// TotalBytes is [kv.SandboxLimits.TotalBytes].
	TotalBytes int
	// Snapshot waits for a snapshot for the listings of a database. It may be nil, or return nil.
	Snapshot func(database uint8) Snapshot
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.Subscriptions
	// Scripts is [kv.SandboxLimits.Scripts].
	Scripts command.ScriptSupervisor
	// LoadTime is [kv.SandboxLimits.LoadTime].
	LoadTime int64
	// Accesses is [kv.SandboxLimits.Accesses].
	Accesses kv.AccessReporter
}

// Executor assigns requests to lanes. See the package comment.
type Executor struct {
	cfg Config

	// lanes are ordered by age, and may include closed ones until the next Tick.
	lanes  []*Lane
	byKey  map[kv.UsedKey]*Lane
	idle   int
	number uint64 // of the last lane or reservation
}

// queue is the part of a lane that the executor's lock guards.
type queue struct {
	waiting []*member
	// keys has the lane's entries in Executor.byKey, each with the last group that has used it.
	keys   map[kv.UsedKey]uint64
	groups uint64
	// progressed is when the lane last started, sent a batch, or received its replies.
	progressed time.Duration
	// working is set while the lane runs commands, and while it sends what a slow run needs. The waiting requests then
	// stay: in another lane, each would repeat the same work on the same backlog.
	working bool
	renewal *renewal // nil unless long reservations are being renewed
	// A detached lane accepts no further requests, and closes when it is done.
	idle, detached, closed bool
}

// New returns an executor without requests.
func New(cfg Config) *Executor {
	return &Executor{cfg: cfg, byKey: make(map[kv.UsedKey]*Lane), number: cfg.Boot.Numbers()}
}

// locked calls do under the lock of the queues, if there is one. A panic in do ends the process, because it may leave
// the queues of all lanes inconsistent.
func (x *Executor) locked(do func()) {
	if lock := x.cfg.Lock; lock != nil {
		lock.Lock()
		defer lock.Unlock()
	}
	defer panics.Fatal() // all lanes share the queues
	do()
}

// Submit accepts a batch for which [Needed] is true, and calls done once the batch has its replies. done must not
// block.
func (x *Executor) Submit(batch router.Batch, done func()) {
	m := newMember(batch, done, x.cfg.Host.Topology(), x.cfg.Host.Monotonic())
	if err := unsupported(m.Commands...); err != nil {
		m.fail(err)
		return
	}
	if batch.Provisional != nil && (m.swap != nil || m.Encoding != command.NoEncoding) {
		m.fail(ErrNeedsSync)
		return
	}
	x.enqueue(m)
}

// enqueue queues a client's request in a lane, and starts that lane if it is idle. Requests with common keys would
// conflict if they ran in parallel, so it picks the oldest lane that uses one of the keys; overlapping lanes thus
// converge. It creates a lane if there is none, or if the request is isolated.
func (x *Executor) enqueue(m *member) {
	var l *Lane
	start, now := false, x.cfg.Host.Monotonic()
	x.locked(func() {
		if l = x.oldestLaneLocked(m.keys); l == nil || m.isolated {
			x.number++
			l = &Lane{executor: x, host: x.cfg.Host, number: x.number}
			l.queue = queue{keys: make(map[kv.UsedKey]uint64), idle: true, detached: m.isolated}
			x.lanes, x.idle = append(x.lanes, l), x.idle+1
		}
		x.registerLocked(l, m.keys)
		l.queue.waiting = append(l.queue.waiting, m)
		if start = l.queue.idle; start {
			l.queue.idle, l.queue.progressed, x.idle = false, now, x.idle-1
		}
	})
	if start {
		x.cfg.Host.Drive(l)
	}
}

// oldestLaneLocked returns the oldest lane that is registered for one of a request's first maxLaneKeys keys, or nil.
// Requests with common keys queue in that lane, since they would conflict in parallel ones.
func (x *Executor) oldestLaneLocked(keys []kv.UsedKey) (oldest *Lane) {
	for _, key := range keys[:min(len(keys), maxLaneKeys)] {
		if l := x.byKey[key]; l != nil && (oldest == nil || l.number < oldest.number) {
			oldest = l
		}
	}
	return oldest
}

// registerLocked directs later requests on these keys to a lane, unless the lane accepts no further requests.
func (x *Executor) registerLocked(l *Lane, keys []kv.UsedKey) {
	if l.queue.detached {
		return
	}
	for _, key := range keys[:min(len(keys), maxLaneKeys)] {
		x.byKey[key], l.queue.keys[key] = l, l.queue.groups
	}
}

// unregisterLocked stops directing requests to a lane for the keys that it last used before its group number since.
// Requests on those keys can then run in parallel in other lanes. A key that another lane has registered meanwhile
// stays with that lane.
func (x *Executor) unregisterLocked(l *Lane, since uint64) {
	for key, used := range l.queue.keys {
		if used >= since {
			continue
		}
		if delete(l.queue.keys, key); x.byKey[key] == l {
			delete(x.byKey, key)
		}
	}
}

func (x *Executor) detachLocked(l *Lane) {
	x.unregisterLocked(l, l.queue.groups+1)
	l.queue.detached = true
}

func (x *Executor) closeLocked(l *Lane) {
	x.detachLocked(l)
	l.queue.closed, x.idle = true, x.idle-1
	l.dropWorkspace()
}

// becomeIdle marks a lane as idle and returns true, unless requests are queued in it. Afterwards another goroutine may
// drive the lane. An idle lane keeps its workspace as a cache for the next request on its keys. It is closed instead if
// it cannot be reused, or if the limits on idle lanes are exceeded.
func (x *Executor) becomeIdle(l *Lane) (idle bool) {
	x.locked(func() {
		q := &l.queue
		if idle = len(q.waiting) == 0; !idle {
			return
		}
		q.idle, x.idle = true, x.idle+1
		holdsMuch := l.workspace != nil && l.workspace.CachedBytes() > maxIdleBytes || l.holding.bytes > maxIdleBytes
		if q.detached || x.idle > maxIdleLanes || l.workspace == nil || holdsMuch {
			x.closeLocked(l)
		}
	})
	return idle
}

// Tick renews long reservations, and closes lanes that have been idle for long. It also requeues the waiting requests
// of a lane that makes no progress, because they may not need the shard that the lane waits for. Call it about ten
// times a second.
func (x *Executor) Tick() {
	var stuck []*member
	var renewers []*Lane
	now := x.cfg.Host.Monotonic()
	x.locked(func() {
		for _, l := range x.lanes {
			if r := l.queue.renewal; r != nil && !r.running && now >= r.due {
				renewers = append(renewers, x.renewerLocked(r, now))
			}
			switch q := &l.queue; {
			case q.closed:
			case q.idle && now-q.progressed > laneLinger:
				x.closeLocked(l)
			case !q.idle && !q.working && now-q.progressed > router.ProposeTimeout(x.cfg.Timeout)/2:
				x.detachLocked(l)
				stuck, q.waiting = append(stuck, q.waiting...), nil
			}
		}
		x.lanes = slices.DeleteFunc(x.lanes, func(l *Lane) bool { return l.queue.closed })
	})
	for _, l := range renewers {
		x.cfg.Host.Drive(l)
	}
	for _, m := range stuck {
		// A request that needs a group of its own and has stalled twice gets a lane of its own.
		m.isolated, m.stalled = m.isolated || m.stalled && m.alone, true
		x.enqueue(m)
	}
}
