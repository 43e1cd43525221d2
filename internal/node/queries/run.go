package queries

import (
	"cmp"
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/gather"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// disconnectGrace is how long a search runs before a disconnect cancels it. A client that has closed only its sending
// side looks disconnected, and should get quick answers.
const disconnectGrace = 500 * time.Millisecond

// Options are those of [Service.Run]. All may be zero.
type Options struct {
	Client router.Client
	// Timeout limits the request; the default is [search.DefaultTimeout]. BuildWait may set a lower limit for the wait
	// until the index is built.
	Timeout, BuildWait time.Duration
	// Queued is how long the search has waited before. That counts toward disconnectGrace.
	Queued time.Duration
}

// caller is the [router.Client] of a search.
type caller struct {
	Options
	ctx   context.Context
	begun time.Duration
}

func (c *caller) elapsed() time.Duration { return clock.Monotonic() - c.begun }

func (c *caller) canceled() bool {
	return c.ctx.Err() != nil || c.Client != nil && c.Queued+c.elapsed() > disconnectGrace && c.Client.Gone()
}

// Gone reports whether the search has timed out or was canceled.
func (c *caller) Gone() bool { return c.elapsed() >= c.Timeout || c.canceled() }

// Shards returns how many shards a search of a database probably asks. Call it after Lookup has succeeded.
func (s *Service) Shards(database uint8) int {
	return len(gather.Ranges(s.cfg.Topology().Map, database))
}

// Run executes a search request on an index from Lookup, by scatter-gather over the shards, and leaves the result in
// request. It takes as many rounds as [gather.Gather] asks for, including retries. Each round sees every write that was
// acknowledged before, and no part of a transaction if [search.Request.Atomic] says so. The error is a [katakv.Error],
// such as [definitions.ErrChanged], or a [gather.Building].
func (s *Service) Run(ctx context.Context, ix *schema.Index, request *search.Request, o Options) error {
	o.Timeout = cmp.Or(o.Timeout, search.DefaultTimeout)
	c := &caller{o, ctx, clock.Monotonic()}
	s.running.Add(1)
	defer s.running.Add(-1)
	g := gather.Gather{Index: ix, Request: request, Timeout: o.Timeout, BuildWait: cmp.Or(o.BuildWait, o.Timeout)}
	if s.cfg.Topology().Map.FeatureLevel >= feature.SnapshotReads {
		g.Settled = &s.settled
	}
	for {
		held, err := s.holdIfNeeded(c, &g)
		if err != nil {
			return err
		}
		operations, err := g.Next(s.cfg.Topology().Map, c.elapsed())
		if err != nil || operations == nil {
			return err
		}
		if c.canceled() || s.ctx.Err() != nil {
			return router.ErrCanceled
		}
		pause, err := g.Receive(s.execute(c, request, operations, held))
		if err != nil {
			return err
		}
		if pause > 0 {
			clock.SleepUnless(ctx.Done(), pause)
		}
	}
}

// execute sends one round of a search to the shards, and returns their replies in the order of the operations. Remote
// shards are queried through the router, concurrently. For a shard that this node leads, it sends only a read barrier,
// which usually needs neither the router nor a core, and then searches the local index itself. held says that
// transactions wait until all shards have taken their views.
func (s *Service) execute(
	c *caller, request *search.Request, operations []command.Operation, held bool,
) []command.Reply {
	t, replies := s.cfg.Topology(), make([]command.Reply, len(operations))
	var local, remote []int
	for i := range operations {
		if _, leader := t.ShardAt(operations[i].Slot()); leader == t.Self && internode.IsSearch(&operations[i]) {
			local = append(local, i)
		} else {
			remote = append(remote, i)
		}
	}
	run := func(positions []int, convert func(command.Operation) command.Operation) []router.Call {
		calls := make([]router.Call, len(positions))
		for i, at := range positions {
			calls[i].Operation = convert(operations[at])
		}
		s.cfg.Execute(c.ctx, router.Batch{Calls: calls, Client: c})
		for i, at := range positions {
			replies[at] = calls[i].Reply
		}
		return calls
	}
	forward := func() { run(remote, func(op command.Operation) command.Operation { return op }) }
	if local == nil {
		forward()
		return replies
	}
	if remote != nil {
		var forwarding sync.WaitGroup
		forwarding.Go(forward)
		defer forwarding.Wait()
	}
	barriers := run(local, func(op command.Operation) command.Operation { return internode.SearchBarrier(op.Slot()) })
	// Extra goroutines use only the CPUs that concurrent searches leave idle.
	helpers := s.cpu.processors - int(s.running.Load())
	if held {
		helpers = len(local) // no view may wait for the search of another shard
	}
	inParallel(len(local), helpers, func(i int) {
		switch b, at := &barriers[i], local[i]; {
		case b.Reply.Err != nil:
		case b.Served.Node != t.Self, c.Gone(): // the first means that the leader has moved
			replies[at] = gather.Unavailable()
		default:
			task := gather.Task{Shard: b.Served.Shard, Latest: b.Reply.Int, Origin: request}
			memory := s.cfg.Memory.Reserve()
			defer memory.Release() // the query's own reservation covers the answer
			replies[at] = s.answer(&operations[at], task, &memory, c.Gone)
		}
	})
	return replies
}

// inParallel calls work for 0 to n-1, on this goroutine and up to helpers others, and returns when all calls have
// ended. It waits for the calls, not for the goroutines, so a helper that starts too late to find work delays nothing.
func inParallel(n, helpers int, work func(int)) {
	var next atomic.Int64
	var unfinished sync.WaitGroup
	unfinished.Add(n)
	loop := func() {
		for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
			work(i - 1)
			unfinished.Done()
		}
	}
	for range min(helpers, n-1) {
		go loop()
	}
	loop()
	unfinished.Wait()
}

// Answer executes a search that has passed the read barrier of a shard on this node: see [gather.Task]. It stops soon
// after gone has returned true. The caller releases memory, a reservation of [Config.Memory], once the answer is sent.
func (s *Service) Answer(
	op *command.Operation, shard katakv.ShardID, latest int64, memory *account.Reservation, gone func() bool,
) command.Reply {
	return s.answer(op, gather.Task{Shard: shard, Latest: latest}, memory, gone)
}

// answer searches this node's index of one shard, after the shard's read barrier, under the scheduler's CPU limits. If
// the indexer does not know the index yet, the definitions are reloaded first. If that fails, or the search stops while
// it waits for admission, the reply makes the client's node retry.
func (s *Service) answer(
	op *command.Operation, task gather.Task, memory *account.Reservation, gone func() bool,
) (r command.Reply) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // segments are mapped files
	defer panics.Recover("search", func() { r = command.ErrorReply(kv.ErrPanicked) })
	request, ok := internode.SearchOf(op)
	if !ok {
		return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "malformed search request"))
	}
	task.Search, task.Queries = request, &s.queries
	if task.Hold != 0 {
		finish := s.leaveHoldOnCapture(&task)
		defer finish()
	}
	ix := s.defined.Load().ByID(request.Index)
	if ix == nil {
		c, err := s.Catalog(s.ctx)
		if err != nil {
			s.cfg.Indexer().SetOutdated(true)
			s.suspect.Store(true) // after SetOutdated, so that Maintain's next successful read clears that
			return gather.Unavailable()
		}
		s.define()
		ix = c.ByID(request.Index)
	}
	borrowed, begun := loan{memory: memory}, clock.Monotonic()
	for {
		task.Holding = &search.Holding{Reserve: borrowed.reserve}
		r = s.schedule(&task, ix, &borrowed, gone)
		if !borrowed.awaitDenied(s.ctx) || gone() {
			return r
		}
		task.Timeout = request.Timeout - (clock.Monotonic() - begun)
	}
}

// schedule runs a task once the scheduler admits it.
func (s *Service) schedule(task *gather.Task, ix *schema.Index, borrowed *loan, gone func() bool) command.Reply {
	t := s.cpu.admit(s.ctx, task.Timeout, gone)
	if t == nil {
		return gather.Unavailable()
	}
	defer t.end()
	if task.Hold != 0 {
		return gather.Answer(task, ix, s.cfg.Indexer(), heldTask{t, borrowed, task.Holding})
	}
	return gather.Answer(task, ix, s.cfg.Indexer(), t)
}
