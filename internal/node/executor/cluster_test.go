package executor_test

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/router/routertest"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

const (
	startTime = 1_800_000_000_000
	halfSlots = katakv.SlotCount / 2
)

// cluster is a host with virtual time over the leaders of two shards, which reserve, expire and evict keys.
type cluster struct {
	routertest.Host
	t        *testing.T
	engine   *engine.Memory
	writer   *kv.Writer
	shards   [2]*kv.ShardState
	leaders  [2]*kv.Evaluator
	x        *executor.Executor
	lane     *executor.Lane
	scripts  supervisor
	reserve  func() executor.Memory        // or nil
	snapshot func(uint8) executor.Snapshot // or nil
	// answered is set once the request of run has its replies.
	answered bool
	// runTime is how long the executor takes to run its commands once.
	runTime time.Duration
	// ahead is how far each shard's time has stepped. The executor's node has the time of the first shard.
	ahead [2]time.Duration
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, engine: engine.NewMemory()}
	c.View, c.writer = newFixture(t).View, kv.NewWriter(c.engine)
	for i, shard := range c.View.Map.Shards {
		b := c.engine.NewBatch()
		layout.WriteMeta(b, shard.ID, &layout.Meta{
			Replica: 1, Slots: shard.Slots, Applied: 1, AppliedTerm: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		})
		c.check(c.engine.Commit(b))
		state, err := kv.Open(c.engine, shard.ID)
		c.check(err)
		c.shards[i], c.leaders[i] = state, kv.NewEvaluator(c.engine, state)
	}
	return c
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) ClusterTime() (now int64, agreed bool) {
	return startTime + (c.Now + c.ahead[0]).Milliseconds(), true
}

// step moves the time of a shard, and the expiry times of its keys.
func (c *cluster) step(i int, distance time.Duration) {
	c.ahead[i] += distance
	shard := c.shards[i]
	index, now := shard.Meta().Applied+1, startTime+(c.Now+c.ahead[i]).Milliseconds()
	step := layout.ClockStep{Index: index, Time: now, Shift: distance.Milliseconds(), Pending: true}
	_, err := c.writer.Apply(shard, index, 1, step.Entry(shard.Meta().Slots, now))
	c.check(errors.Join(err, c.writer.Commit()))
	c.leaders[i] = kv.NewEvaluator(c.engine, shard)
}

// Drive keeps the lane of the request for run. Further lanes renew its reservations, and run at once.
func (c *cluster) Drive(l *executor.Lane) {
	if c.lane == nil {
		c.lane = l
		return
	}
	for b := l.Next(); b != nil; b = l.Next() {
		c.executeBatch(b)
	}
}

func (c *cluster) executeBatch(b *router.Batch) {
	if b.Atomic != nil {
		routertest.Execute(c, *b)
		return
	}
	for i := range b.Calls {
		call := &b.Calls[i]
		call.Reply, call.Served.Shard, call.Served.Index = c.Execute(&call.Operation)
	}
}

func (c *cluster) Compute(run func(engine.Reader)) {
	run(nil)
	for left := c.runTime; left > 0; left -= time.Second {
		c.Now += min(left, time.Second)
		c.x.Tick()
	}
}

func (c *cluster) HomeOf(s katakv.Slot) katakv.Slot { return s / halfSlots * halfSlots }

// limit limits the size of database 0.
func (c *cluster) limit(maxBytes int64, policy placement.Eviction) {
	for _, e := range c.leaders {
		e.Limits().Set(&placement.DatabaseLimits{{MaxBytes: maxBytes, Eviction: policy}})
		measured, err := e.Limits().BeginMeasure(c.engine.NewSnapshot).Run(func() bool { return true })
		c.check(err)
		e.Limits().Measured(measured)
	}
}

// propose executes an operation in an entry of its own. There is no reply if the operation has to wait.
func (c *cluster) propose(op command.Operation) kv.Result {
	e, shard := c.leaders[op.Slot()/halfSlots], c.shards[op.Slot()/halfSlots]
	now, index := startTime+c.Now.Milliseconds(), shard.Meta().Applied+1
	e.Begin(index, layout.Stamp{Clock: now, Time: now + c.ahead[op.Slot()/halfSlots].Milliseconds()})
	result, err := e.Execute([]command.Operation{op}, kv.Options{})
	c.check(err)
	entry, err := e.Entry()
	if c.check(err); entry != nil {
		e.Proposed(entry)
		_, err = c.writer.Apply(shard, index, 1, entry)
		c.check(errors.Join(err, c.writer.Commit()))
		e.Applied(index)
	}
	return result
}

// Execute executes an operation that may only wait for its scheduled time.
func (c *cluster) Execute(op *command.Operation) (command.Reply, katakv.ShardID, katakv.Index) {
	i, result := op.Slot()/halfSlots, c.propose(*op)
	if until := result.Blocker.Until; until != 0 {
		c.Now = time.Duration(until-startTime) * time.Millisecond
		result = c.propose(*op)
	}
	replies := result.Replies
	if len(replies) == 0 {
		c.t.Fatalf("%.40q waits for a reservation of the executor", op.Args[:2])
	}
	return replies[0], c.shards[i].Shard(), c.shards[i].Meta().Applied
}

func (c *cluster) do(name string, words ...string) command.Reply {
	op := operation(name, words...)
	reply, _, _ := c.Execute(&op)
	return reply
}

// stagingKeys counts the stored staging keys.
func (c *cluster) stagingKeys() (n int) {
	patches, _, err := logical.CopyPatches(c.engine, slot.All, nil, 1<<30)
	c.check(err)
	for i := range patches {
		if command.IsStaging(patches[i].Key) {
			n++
		}
	}
	return n
}

// effort is what a request has cost.
type effort struct{ validations, fetchRounds int }

// run executes a transaction, and fails the test once that exceeds a limit. Each of the executor's batches takes 20 ms,
// and others, unless nil, runs before it.
func (c *cluster) run(commands []command.Operation, others func(*cluster), limit effort) []router.Call {
	request := router.Batch{Atomic: &router.Atomic{}}
	for _, op := range commands {
		request.Calls = append(request.Calls, router.Call{Operation: op})
	}
	c.x, c.lane = executor.New(executor.Config{
		Host: c, Boot: 1, Timeout: katakv.DefaultRequestTimeout, Scripts: &c.scripts, Reserve: c.reserve,
		Snapshot: c.snapshot,
	}), nil
	c.answered = false
	c.x.Submit(request, func() { c.answered = true })
	var spent effort
	for b := c.lane.Next(); b != nil; b = c.lane.Next() {
		if c.Now += 20 * time.Millisecond; others != nil {
			others(c)
		}
		switch name := b.Calls[len(b.Calls)-1].Operation.Spec.Name; {
		case len(b.Calls) == 1 && name == "unreservekey": // waits for the scheduled time
		case b.Atomic != nil, name == "watchkeys":
			spent.validations++
		case name == "fetch":
			spent.fetchRounds++
		}
		if spent.validations > limit.validations || spent.fetchRounds > limit.fetchRounds {
			c.t.Fatalf("unfinished after %+v, want at most %+v", spent, limit)
		}
		c.executeBatch(b)
		c.x.Tick()
	}
	c.t.Logf("%+v", spent)
	return request.Calls
}
