package sim

import (
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/gather"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	searchTimeout = 3 * time.Second
	// definitionsDelay is the longest time between two refreshes of a node's definitions.
	definitionsDelay = 2 * time.Second
)

func (s *searchNode) ask(op command.Operation) command.Reply { return s.execute(nil, op)[0].Reply }

// followDefinitions refreshes the definitions, and drops those that altered indexes had before. Unlike a real node it
// does not wait for the rebuild, which only makes searches wait. The next call retries what fails.
func (s *searchNode) followDefinitions() {
	for s.sleep(between(s.rng, 0, definitionsDelay)) {
		if s.refresh() == nil {
			s.indexer.SetOutdated(false)
		}
		for _, ix := range s.catalog.Altered() {
			drop := func(e *definitions.Edit) *katakv.Error { return e.DropPrevious(ix) }
			_ = s.catalog.Update(s.ask, s.rng.Uint64, drop)
		}
	}
}

// refresh gives the catalog and the indexer all definitions that were acknowledged before the call.
func (s *searchNode) refresh() *katakv.Error {
	if current, err := s.catalog.IsCurrent(s.ask); err != nil || current && s.loaded {
		return err
	}
	for s.loading {
		if !s.sleep(5 * time.Millisecond) {
			return errNodeEnded
		}
	}
	s.loading = true
	c, err := s.catalog.Refresh(s.ask)
	if s.loading = false; err == nil {
		s.indexer.Define(c.All())
		s.catalog, s.loaded = c, true
	}
	return err
}

// command executes an FT command in the running task.
func (s *searchNode) command(database uint8, args [][]byte) command.Reply {
	if err := s.refresh(); err != nil {
		return command.ErrorReply(err)
	}
	var change func(*definitions.Edit) *katakv.Error
	switch name, ix := string(args[0]), s.catalog.Lookup(database, string(args[1])); {
	case name == "ft.create":
		created, err := schema.ParseNew(args[1:])
		if err != nil {
			return errorReply(err)
		}
		created.Database = int(database)
		change = func(e *definitions.Edit) *katakv.Error { return e.Create(created) }
	case ix == nil && (name == "ft.alter" || name == "ft.dropindex"):
		return errorReply(syntax.Invalidf("Unknown index name"))
	case ix == nil:
		return errorReply(syntax.Invalidf("no such index"))
	case name == "ft.alter":
		altered, err := ix.Alter(args[2:])
		if err != nil {
			return errorReply(err)
		}
		change = func(e *definitions.Edit) *katakv.Error { return e.Replace(ix, altered) }
	case name == "ft.dropindex":
		change = func(e *definitions.Edit) *katakv.Error { return e.Drop(ix) }
	default:
		if previous := s.catalog.Previous(ix); previous != nil && search.IgnoresAddedFields(args, previous, ix) {
			ix = pick(s.rng, ix, previous) // both must give the right result
		}
		return s.query(ix, args)
	}
	return command.ReplyUnless(s.catalog.Update(s.ask, s.rng.Uint64, change), command.OKReply())
}

func errorReply(err error) command.Reply {
	if coded, ok := errors.AsType[*katakv.Error](err); ok {
		return command.ErrorReply(coded)
	}
	return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "%v", err))
}

// query runs all rounds of a search.
func (s *searchNode) query(ix *schema.Index, args [][]byte) command.Reply {
	n := s.node
	begun, limit := n.now(), s.limit(searchTimeout)
	args = search.WithPlanOption(args)
	r, err := search.Parse(args, ix, len(gather.Ranges(n.router.Topology().Map, uint8(ix.Database))), limit.GoOn)
	if err != nil {
		return errorReply(err)
	}
	g := gather.Gather{Index: ix, Request: r, Timeout: searchTimeout, BuildWait: searchTimeout}
	for {
		operations, err := g.Next(n.router.Topology().Map, n.now()-begun)
		if err != nil {
			return errorReply(err)
		}
		if operations == nil {
			return r.Reply(resp.Protocol2)
		}
		pause, err := g.Receive(s.askShards(limit, operations))
		if err != nil {
			return errorReply(err)
		}
		if !s.sleep(pause) {
			return errorReply(errNodeEnded)
		}
	}
}

// askShards returns the replies to one step. Like a real node, it sends only a barrier to the shards that it leads.
func (s *searchNode) askShards(limit timeLimit, operations []command.Operation) []command.Reply {
	t, replies := s.node.router.Topology(), make([]command.Reply, len(operations))
	var local, remote []int
	var barriers, forwards []command.Operation
	for i, op := range operations {
		if _, leader := t.ShardAt(op.Slot()); leader == t.Self && internode.IsSearch(&op) {
			local, barriers = append(local, i), append(barriers, internode.SearchBarrier(op.Slot()))
		} else {
			remote, forwards = append(remote, i), append(forwards, op)
		}
	}
	for i, b := range s.execute(limit, barriers...) {
		switch at := local[i]; {
		case b.Reply.Err != nil:
			replies[at] = b.Reply
		case b.Served.Node != t.Self:
			replies[at] = gather.Unavailable()
		default:
			replies[at] = s.answer(&operations[at], b.Served.Shard, b.Reply.Int)
		}
	}
	for i, call := range s.execute(limit, forwards...) {
		replies[remote[i]] = call.Reply
	}
	return replies
}

// answerLater starts a task for searches that have passed the read barrier in the core.
func (s *searchNode) answerLater(c *replica.LongRead) {
	s.start(0, func() {
		done := c.Search(func(op *command.Operation, latest int64) command.Reply {
			return s.answer(op, c.Request().Shard, latest)
		})
		if !s.ended {
			s.node.reactor.Answered(nil, []replica.Completion{done})
		}
	})
}

// answer executes a search on a shard, some time after its read barrier.
func (s *searchNode) answer(op *command.Operation, shard katakv.ShardID, latest int64) command.Reply {
	request, _ := internode.SearchOf(op) // a Gather has made it
	if !s.sleep(s.delay()) {
		return gather.Unavailable()
	}
	if s.catalog.ByID(request.Index) == nil && s.refresh() != nil {
		s.indexer.SetOutdated(true)
		return gather.Unavailable()
	}
	t := &gather.Task{Search: request, Shard: shard, Latest: latest, Queries: &s.queries}
	return gather.Answer(t, s.catalog.ByID(request.Index), s.indexer, s.limit(request.Timeout))
}

// timeLimit ends a search at a time of the node's clock.
type timeLimit struct {
	search *searchNode
	at     time.Duration
}

func (s *searchNode) limit(d time.Duration) timeLimit { return timeLimit{s, s.node.now() + d} }

// Gone implements [router.Client].
func (l timeLimit) Gone() bool { return l.search.ended || l.search.node.now() >= l.at }

// GoOn implements [gather.Scheduler].
func (l timeLimit) GoOn() bool { return !l.Gone() }

// Run implements [gather.Scheduler]. Writes, merges and checkpoints continue while the search holds its view.
func (l timeLimit) Run(work func()) {
	l.search.sleep(l.search.delay())
	work()
}
