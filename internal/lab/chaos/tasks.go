package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/lab/workload"
)

const (
	// taskPause is the mean time between two steps of a task client.
	taskPause = 15 * time.Millisecond
	// bankAccounts is the number of accounts of a bank in one shard.
	bankAccounts = 5
	// tellersPerBank is the number of clients of a bank. A scenario may ask for more in the cross-shard bank.
	tellersPerBank = 3
	// crossShardAuditOneIn keeps most cross-shard transfers from reading all accounts, which needs every leader.
	crossShardAuditOneIn = 10
	// workersPerQueue are together faster than the producer, which pauses while maxBacklog jobs wait.
	workersPerQueue, maxBacklog = 3, 100
	// scorers are the clients of a leaderboard. Its players are few, so that the clients contend.
	scorers, players = 2, 3
)

// sharedData is a workload that several task clients use.
type sharedData struct {
	database int
	mu       sync.Mutex // held while the workload's code runs
	workload workload.Checker
}

// newClient returns a client without an action.
func (s *sharedData) newClient(addrs []string, number int, seed uint64, t *tally) *taskClient {
	e := &taskClient{addrs: addrs, addrIndex: number, tally: t, shared: s}
	e.client = workload.Client{Driver: e, Number: number, Rand: rand.New(rand.NewPCG(seed, 2<<32+uint64(number)))}
	return e
}

// checkFinal reads the final state of a workload, such as a bank's accounts, through the node at addr, and checks it
// against the clients' history. Each read is retried until it succeeds. A mismatch is recorded as a violation; an error
// means that ctx ended first.
func (s *sharedData) checkFinal(ctx context.Context, addr string, t *tally) error {
	e := s.newClient([]string{addr}, finalClient, 0, t)
	defer e.disconnect()
	// The workload's code runs under this lock, which taskClient.Send releases while it waits for a reply.
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, read := range s.workload.FinalReads() {
		for done := false; !done; {
			if ctx.Err() != nil {
				return fmt.Errorf("read database %d: %w", s.database, ctx.Err())
			}
			read(&e.client, func(ok bool) { done = ok })
		}
	}
	if err := s.workload.Check(); err != nil {
		e.Fail(fmt.Errorf("final state through %s: %w", addr, err))
	}
	return nil
}

// addTasks adds the test clients that run small applications: a bank, a job queue, a leaderboard and expiring keys.
// Each runs in database 0, which is sharded, and in database 1, which lies in a single slot. One more bank spans all
// shards, to test cross-shard transactions.
func (w *clients) addTasks(c *clientsConfig, plain []string) {
	newClient := func(s *sharedData) *taskClient {
		e := s.newClient(plain, len(w.taskClients), c.seed, c.tally)
		w.taskClients = append(w.taskClients, e)
		return e
	}
	add := func(database int, data workload.Checker, retryPercent int, actions []workload.Action) {
		s := &sharedData{database: database, workload: data}
		w.shared = append(w.shared, s)
		for _, action := range actions {
			e := newClient(s)
			e.action, e.retryPercent = action, retryPercent
		}
	}
	// In database 0 a hash tag keeps the bank in one slot. 100 and 50 are the percentages of writes with request ids.
	for database, prefix := range []string{"{bank}", "bank"} {
		bank := &workload.Bank{Logs: []string{prefix + ":log"}, AuditOneIn: 1}
		for i := range bankAccounts {
			bank.Accounts = append(bank.Accounts, fmt.Sprintf("%s:account:%d", prefix, i))
		}
		add(database, bank, 100, slices.Repeat([]workload.Action{bank.Transfer}, tellersPerBank))
		queue, actions := newJobQueue()
		add(database, queue, 50, actions)
		board := &workload.Leaderboard{Key: "leaderboard", Players: players}
		add(database, board, 50, slices.Repeat([]workload.Action{board.Play}, scorers))
		e := newClient(&sharedData{database: database})
		e.action = (&expiringKeys{switchNode: e.disconnect}).step
	}
	bank := newCrossShardBank(c.shards, max(c.tellers, tellersPerBank))
	add(0, bank, 100, slices.Repeat([]workload.Action{bank.Transfer}, len(bank.Logs)))
}

// newJobQueue returns the job queue workload of a chaos run, which detects lost or duplicated jobs, and one action for
// each of its clients: the producer, then the workers.
func newJobQueue() (*workload.Queue, []workload.Action) {
	q := &workload.Queue{
		Key: "{jobs}", Reliable: true, Clients: workersPerQueue, LastJob: new(int), MaxBatch: 1,
		MaxBacklog: maxBacklog, MaxBlock: time.Second,
	}
	actions := []workload.Action{q.Produce}
	for i := range workersPerQueue {
		actions = append(actions, q.Worker(i))
	}
	return q, actions
}

// newCrossShardBank returns a bank workload with one account in each shard, so that its transfers are cross-shard
// transactions. Each teller (a client that makes transfers) gets a log key.
func newCrossShardBank(shards []shardSlots, tellers int) *workload.Bank {
	b := &workload.Bank{AuditOneIn: crossShardAuditOneIn}
	for _, s := range shards {
		b.Accounts = append(b.Accounts, s.slots.Key(fmt.Sprintf("spread:account:%v", s.id)))
	}
	for i := range tellers {
		b.Logs = append(b.Logs, shards[i%len(shards)].slots.Key(fmt.Sprintf("spread:log:%d", i)))
	}
	return b
}
