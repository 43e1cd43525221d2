package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/testbed/searchload"
)

// Search configures search indexes and their clients. With the zero value, nodes have no indexer.
type Search struct {
	// MemoryBytes is the indexer's memory. With 32 KiB, a step indexes two documents.
	MemoryBytes int
	// Speed is how much faster the indexer's timers run.
	Speed int
	// MaxDelay is the longest pause between two steps of a job or a search.
	MaxDelay time.Duration
	Keys     int
	Database uint8
	// Think is the longest pause of a client.
	Think time.Duration
}

func (s Search) enabled() bool { return s != Search{} }

// SearchCounts says how much of search a run has exercised.
type SearchCounts struct {
	Searches int // that succeeded
	Jobs     [indexer.Lanes]int
	Crashes  int // between two writes of the indexer
	Chunks   int // responses of index transfers
}

// Search replaces the clients of a plan by those of package searchload, and adds faults of indexes. [Draw] never does.
func (p *Plan) Search() {
	o, rng := &p.Options, newRand(p.Options.Seed, "search")
	o.Capacity = Capacity{}
	o.Search = Search{
		MemoryBytes: pick(rng, 32<<10, 128<<10, 512<<10, 4<<20), Speed: pick(rng, 1, 4, 20),
		MaxDelay: pick(rng, 200*time.Microsecond, 3*time.Millisecond, 20*time.Millisecond),
		Keys:     pick(rng, 12, 60, 200), Database: pick(rng, 0, 0, 0, 0, drawDatabase(rng)),
		Think: pick(rng, 40*time.Millisecond, 100*time.Millisecond, 400*time.Millisecond),
	}
	// Under clock leaps no node may join or restart, as the faults of indexes make it do: see [Plan.leapClocks].
	leaps := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Name == clockLeap || f.Name == staleBoot })
	if !leaps && p.Moves.Every == 0 && chance(rng, movingShare) {
		p.Migrate(rng)
	}
	// These depend on the other clients.
	p.Workload.Clients, p.Workload.Readers, p.Workload.Contended, p.Slow = 0, 0, false, SlowNothing
	o.Loads, o.Standby, o.Cuts = []string{}, false, false
	// A search needs all shards, so it would seldom succeed with more of them or more lost messages.
	o.Shards, o.Network.Drop, o.Network.Slow = min(o.Shards, 6), o.Network.Drop/10, o.Network.Slow/4
	if !leaps {
		p.Faults = append(p.Without(damagedState).Faults, drawFaults(rng, indexFaults, rng.IntN(3), themeFactor)...)
	}
}

const (
	// firstSearcher is the first client number of these clients. Others use other ranges.
	firstSearcher = firstBookkeeper + 4000
	// redefineThink is the longest pause between two flushes or changes of definitions.
	redefineThink = 15 * time.Second
)

// searching is the load of package searchload.
type searching struct {
	load
	admin    load
	workload searchload.Load
}

func newSearching(c *Cluster, p *Plan) *searching {
	s := &searching{
		load:  load{cluster: c, crossShard: true, think: c.opts.Search.Think},
		admin: load{cluster: c, crossShard: true, think: redefineThink},
	}
	if !c.opts.Search.enabled() {
		return s
	}
	w := &s.workload
	w.Keys = c.opts.Search.Keys
	w.WrongClocks = hasInexactClocks(p.Faults)
	changes := []workload.Action{w.Redefine, w.Redefine}
	if p.Workload.Clients == 0 && !p.Workload.Contended && len(c.opts.Loads) == 0 { // others do not expect a flush
		changes = append(changes, w.Flush)
	}
	admin := newSearcher(&s.admin, 1)
	admin.repeat(func() { pick(admin.rng, changes...)(admin.client(), admin.next) })
	for i, action := range []workload.Action{w.Write, w.Write, w.Write, w.Write, w.Search, w.Search, w.Read} {
		e := newSearcher(&s.load, 2+i)
		e.repeat(func() { action(e.client(), e.next) })
	}
	return s
}

// check requires searches to succeed now that the faults have ended, and checks the history.
func (s *searching) check() error {
	if !s.cluster.opts.Search.enabled() {
		return nil
	}
	client := newSearcher(&s.load, 0).client()
	for _, group := range s.workload.FinalReads() {
		var reads []finalRead
		for _, read := range group {
			reads = append(reads, func(done func(bool)) { read(client, done) })
		}
		if err := s.cluster.awaitReads("the search indexes and their keys", firstSearcher, reads...); err != nil {
			return err
		}
	}
	return s.workload.History.Check()
}

// searcher is a [workload.Driver] for FT commands, and for keys in any slots.
type searcher struct{ driver }

func newSearcher(l *load, i int) searcher {
	return searcher{driver{new(newLoadClient(l, firstSearcher+i, l.cluster.opts.Search.Database))}}
}

func (e searcher) client() *workload.Client {
	return &workload.Client{Driver: e, Number: e.number, Rand: e.rng}
}

// Send implements [workload.Driver].
func (e searcher) Send(r workload.Request, done func(workload.Result)) {
	var commands []command.Operation
	for _, words := range r.Commands {
		commands = append(commands, e.operation(words))
	}
	patience := pick(e.rng, minPatience, time.Second, searchTimeout+time.Second)
	q := &request{op: commands[0], patience: patience, done: func(a requestResult) { done(a.result()) }}
	if name := r.Commands[0][0]; strings.HasPrefix(name, "ft.") {
		q.serve = func(n *Node, answer func(command.Reply)) { n.search.serve(q.op, answer) }
	} else if len(commands) > 1 || name == "flushdb" {
		q.atomic = &atomicCommands{commands: commands, untraced: true}
	}
	e.start(q, r.Retryable)
}

// operation converts a command. A flush keeps the indexes, as it does in a script, so that they have to follow it.
func (e searcher) operation(words workload.Command) (op command.Operation) {
	switch home := slot.In(e.db, nil); {
	case strings.HasPrefix(words[0], "ft."): // no shard executes it
		for _, word := range words {
			op.Args = append(op.Args, []byte(word))
		}
	case words[0] != "flushdb":
		op = commandOn(words[0], words[1:]...)
	case e.db == 0:
		op = keyspace.FlushRange(slot.All, false)
	default:
		op = keyspace.FlushRange(slot.Range{First: home, Last: home}, false)
	}
	op.DB = e.db
	return op
}

// serve executes an FT command of a client.
func (s *searchNode) serve(op command.Operation, answer func(command.Reply)) {
	c := s.node.cluster
	s.start(0, func() {
		reply := s.command(op.DB, op.Args)
		if s.ended {
			return
		}
		if err := reply.Err; err != nil {
			if c.logf("%v fails %.20q: %v", s.node.id, op.Args[:2], err); err.Code == katakv.CodeInternal {
				c.fail(fmt.Errorf("%q: %w", op.Args, err))
			}
		}
		c.after(0, kindClient, firstSearcher, func() { answer(reply) })
	})
}
