package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/simcheck"
	"github.com/katakv/katakv/internal/testbed/simformation"
)

// Time limits of the liveness phase, which begins when the faults end.
const (
	// acceptTime is how long a shard may take to accept a write again. Several elections may fail in it.
	acceptTime = 12 * time.Second
	// settleTime is how long clients continue after that.
	settleTime = time.Second
	// convergeTime is how long replicas may take to become equal once clients have stopped. Failed snapshots are sent
	// again after snapshotPatience.
	convergeTime = 20 * time.Second
	// membersTime is how long moves may take to finish if nodes learn of new maps at once. A move without progress is
	// cancelled first.
	membersTime = movePatience + 20*time.Second
	// agreeTime is how long nodes may take to agree on the map and the leaders: a few rounds of gossip, some of them
	// lost.
	agreeTime = 10 * time.Second
	// finishJobsTime is how long job clients may take to finish their last commands, retries included.
	finishJobsTime = 30 * time.Second
	// readTime bounds the final reads. A link may lose several forwards in a row, and the router waits for its timeout
	// each time.
	readTime = 30 * time.Second
	// historyCheckTime bounds the search of the linearizability checker, in real time. A timeout counts as a failure.
	// It allows for a process that gets a few percent of a core.
	historyCheckTime = 10 * time.Minute
)

// Result is the result of a run.
type Result struct {
	Plan  Plan
	Trace uint64
	// Err is the first violation, nil if there was none.
	Err error

	Simulated time.Duration
	Events    uint64
	// Acknowledged, NotApplied and Unknown count the clients' commands by outcome.
	Acknowledged, NotApplied, Unknown int
	// Retries counts how often requests with an id were sent again.
	Retries  int
	Strikes  map[string]int
	Installs int
	// Moved is the number of finished moves of replicas.
	Moved int
	// Waiting is the number of moves that wait for disk space in the end.
	Waiting int
	// Split is the number of finished splits of shards.
	Split int
	// Cuts is the number of moments at which all shards could be restored together.
	Cuts    int
	Search  SearchCounts
	History check.History
}

// Run executes a plan.
func Run(p Plan) Result {
	// The faults of a drawn plan may have been replaced.
	p.Options.DeferredSyncs = p.Options.DeferredSyncs && p.keepsPageCache()
	r := Result{Plan: p}
	if r.Err = simformation.Run(p.Options.Seed); r.Err != nil {
		return r
	}
	c, err := New(p.Options)
	if err != nil {
		r.Err = err
		return r
	}
	run := &run{Cluster: c, plan: p}
	r.Err = run.execute()
	c.Close()
	if r.Err == nil {
		r.Err = c.failed // closing the engines found a leak
	}
	r.Trace, r.Simulated, r.Events, r.Installs = c.Trace(), c.Now(), c.trace.events, c.installs
	r.Cuts, r.Waiting = c.cuts.Count(), c.placements.waiting
	if run.clients != nil {
		cs := run.clients
		r.Acknowledged, r.NotApplied, r.Unknown, r.History = cs.Acknowledged, cs.NotApplied, cs.Unknown, cs.history
		r.Retries = cs.Retries
		w := &run.searching.workload
		r.Search = c.searchCounts
		r.Search.Searches, r.Acknowledged = w.Searched, r.Acknowledged+w.Acknowledged+w.Searched
	}
	if run.mover != nil {
		r.Moved, r.Split = run.mover.finished+c.moved, c.splits()
	}
	if run.nemesis != nil {
		r.Strikes = run.nemesis.strikes
	}
	return r
}

// run is the execution of a plan.
type run struct {
	*Cluster
	plan        Plan
	clients     *Clients
	nemesis     *nemesis
	mover       *mover
	expires     *expiring
	collections []*collectionClient
	jobs        *jobs
	board       *leaderboard
	streams     *streams
	ledger      *ledger
	spread      *ledger
	bursts      *ledger
	evicts      *evicting
	carriers    *load
	watchers    *load
	workers     *load
	caching     *caching
	documents   *documents
	searching   *searching
	redis       *redisLoad
}

// execute runs the safety phase, ends the faults, and runs the liveness phase and the checkers of histories.
func (r *run) execute() error {
	r.logf("%v", r.plan)
	if err := r.AwaitLeaders(acceptTime); err != nil {
		return err
	}
	r.clients = NewClients(r.Cluster, r.plan.Workload)
	r.expires = newExpiring(r.Cluster, r.plan.Faults)
	r.collections = newCollectionClients(r.Cluster)
	r.jobs, r.board = newJobs(r.Cluster, r.plan.Faults), newLeaderboard(r.Cluster)
	r.streams, r.carriers = newStreams(r.Cluster, r.plan.Faults), newCarriers(r.Cluster)
	r.workers, r.ledger = newWorkers(r.Cluster), newLedger(r.Cluster)
	r.spread = newSpreadLedger(r.Cluster, r.plan.Workload.Contended)
	r.caching, r.watchers = newCaching(r.Cluster), newWatchers(r.Cluster)
	r.evicts, r.bursts = newEvicting(r.Cluster), newBursts(r.Cluster)
	r.documents, r.searching = newDocuments(r.Cluster), newSearching(r.Cluster, &r.plan)
	r.redis = newRedisLoad(r.Cluster)
	var err error
	if r.nemesis, err = newNemesis(r.Cluster, r.plan.Faults); err != nil {
		return err
	}
	r.mover = newMover(r.Cluster, r.plan.Moves)
	r.startHistoryReaders()
	if err := r.runWithStandby(r.plan.Safety, r.spread); err != nil {
		return err
	}
	r.nemesis.stop()
	r.mover.stop()
	r.expires.stopped = true
	r.splitsEnded = true
	if r.opts.Patience != 0 { // a few lost or slow messages would cause elections for ever
		r.network.makeReliable()
	}
	r.sever()
	if err := r.placements.awaitRepairs(); err != nil {
		return err
	}
	if err := r.checkLiveness(); err != nil {
		return fmt.Errorf("liveness: %w", err)
	}
	return r.checkHistory()
}

// checkLiveness checks that the cluster recovers once the faults have ended: every shard accepts writes, and the
// replicas of all nodes that are not cut off become equal.
func (r *run) checkLiveness() error {
	l := simcheck.NewLiveness(acceptTime, r.convergeLimit())
	if err := r.AwaitWrites(l); err != nil {
		return err
	}
	if err := r.checkSlowNode(); err != nil {
		return err
	}
	if err := r.Run(settleTime); err != nil {
		return err
	}
	r.clients.Stop()
	for _, g := range r.collections {
		g.stopped = true
	}
	loads := []*load{
		&r.jobs.load, &r.board.load, &r.streams.load, r.carriers, r.workers, &r.ledger.load, &r.spread.load,
		&r.caching.load, &r.evicts.load, r.watchers, &r.bursts.load, &r.documents.load,
		&r.searching.load, &r.searching.admin, &r.redis.load,
	}
	for _, l := range loads {
		l.stop()
	}
	if err := r.RunUntil(maxPatience, r.clients.Idle); err != nil {
		return err
	}
	if err := r.RunUntil(finishJobsTime, func() bool {
		return !slices.ContainsFunc(loads, func(l *load) bool { return !l.idle() })
	}); err != nil {
		return err
	}
	if err := r.placements.awaitRest(); err != nil {
		return err
	}
	if err := r.RunUntil(r.movesTime(), r.mover.idle); err != nil {
		return err
	}
	if err := r.AwaitHealed(healTime); err != nil {
		return err
	}
	r.auditsEnded = true
	if err := r.AwaitMembers(r.movesTime()); err != nil {
		return err
	}
	if err := r.AwaitConvergence(l); err != nil {
		return err
	}
	if err := r.awaitHistoryReaders(); err != nil {
		return err
	}
	if err := r.AwaitAgreement(agreeTime); err != nil {
		return err
	}
	return r.awaitCut()
}

// maxFinalReads bounds how often all keys are read at the end. By then no request of a client can still move a shard's
// index.
const maxFinalReads = 60

// readFinalState reads all keys at the strong level, and at the eventual level through every node. A write that its
// client gave up long ago may still arrive in between; then all is read again, until both reads saw the same indexes.
// The network is reliable from here on, because elections would move the indexes again and again.
func (r *run) readFinalState() (final map[string]string, last check.History, err error) {
	r.network.makeReliable()
	for range maxFinalReads {
		from := len(r.clients.history)
		if final, err = r.clients.ReadAll(readTime); err != nil {
			return nil, nil, err
		}
		if last, err = r.clients.ReadEverywhere(readTime); err != nil {
			return nil, nil, err
		}
		if r.clients.history[from:].SameIndexes(last) {
			return final, last, nil
		}
		if err = r.Run(settleTime); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, fmt.Errorf("read %d times in the end, and shards still moved in between", maxFinalReads)
}

// checkHistory reads all keys once more and runs the checkers of histories.
func (r *run) checkHistory() error {
	err := r.redis.check()
	if err != nil {
		return err
	}
	final, last, err := r.readFinalState()
	if err != nil {
		return err
	}
	h := r.clients.history
	lists := make(map[string]string)
	for _, key := range r.clients.usedKeys {
		if checkedExactlyOnce(key) {
			lists[key] = final[key]
		}
	}
	return errors.Join(
		check.Linearizable(h, check.LinearizableOptions{Timeout: historyCheckTime}).Failed(),
		check.ExactlyOnce(h, lists),
		check.Growth(h),
		check.Sessions(h),
		simcheck.Succession(h),
		check.Bounded(h),
		check.Revisions(h),
		check.Eventual(h, last, final),
		r.jobs.check(),
		r.board.check(),
		r.streams.check(),
		r.ledger.check(),
		r.spread.check(),
		r.bursts.check(),
		r.evicts.check(),
		r.documents.check(),
		r.searching.check(),
		r.cuts.Check(),
	)
}
