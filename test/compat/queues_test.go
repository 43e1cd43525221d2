package compat

import (
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
)

// TestQueues runs the queue libraries with their default settings in database 0. With five nodes, some keys have no replica on the clients' node.
func TestQueues(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	const waiting, inFlight, jobs = 2000, 4, 20
	to, _ := startKatakv(t, "--nodes", "5")
	var queues []*queue
	for i, l := range libraries {
		if err := l.lacks(); err != nil {
			t.Run(l.name, func(t *testing.T) { missing(t, err.Error()) })
			continue
		}
		q := newQueue(t, &libraries[i], to.plain[0], 0, waiting)
		w := q.start(t, inFlight)
		if !w.await(jobs, stallTimeout) {
			t.Errorf("%s makes no progress", q.id)
		}
		w.checkNothingLost(t)
		if problems := q.takeProblems(); problems != "" {
			t.Errorf("%s:\n%s", q.id, problems)
		}
		w.stop() // not judged: Celery's shutdown can stall and repeat jobs, also with Redis
		queues = append(queues, q)
	}
	checkKill(t, to, queues, inFlight, jobs)
}

// runTogether runs the workers of all queues and calls meanwhile once all have begun. When a queue has then processed a number of jobs, it checks that none is
// lost, and stops the workers.
func runTogether(t *testing.T, queues []*queue, inFlight, jobs int, meanwhile func()) {
	t.Helper()
	var all []*workers
	for _, q := range queues {
		q.forgetMissing(t)
	}
	for _, q := range queues {
		all = append(all, q.start(t, inFlight))
	}
	each := func(do func(w *workers)) {
		var group sync.WaitGroup
		for _, w := range all {
			group.Go(func() { do(w) })
		}
		group.Wait()
	}
	await := func(w *workers, jobs int) {
		if !w.await(jobs, stallTimeout) {
			t.Errorf("%s makes no progress", w.queue.id)
		}
	}
	each(func(w *workers) { await(w, inFlight) })
	meanwhile()
	each(func(w *workers) {
		await(w, jobs)
		w.checkNothingLost(t)
		w.stop()
	})
}

// checkKill kills another node while the queues are processed through the first, and checks that no job is lost. Errors and duplicate runs are only logged.
func checkKill(t *testing.T, to target, queues []*queue, inFlight, jobs int) {
	t.Helper()
	runTogether(t, queues, inFlight, jobs, func() {
		if err := syscall.Kill(to.pids[busiestOtherNode(t, to)], syscall.SIGKILL); err != nil {
			t.Error(err)
		}
	})
	for _, q := range queues {
		if problems := q.takeProblems(); problems != "" {
			t.Logf("%s, with a node killed:\n%s", q.id, problems)
		}
	}
}

// busiestOtherNode returns the position of the node, other than the first, that leads most slots.
func busiestOtherNode(t *testing.T, to target) int {
	client := redis.NewClient(&redis.Options{Addr: to.cluster[0]})
	defer func() { _ = client.Close() }()
	ranges, err := client.ClusterSlots(t.Context()).Result()
	if err != nil {
		t.Error(err)
	}
	led := make([]int, len(to.cluster))
	for _, r := range ranges {
		if at := slices.Index(to.cluster, r.Nodes[0].Addr); at >= 0 {
			led[at] += r.End - r.Start + 1
		}
	}
	t.Logf("slots that each node leads: %v", led)
	return 1 + slices.Index(led[1:], slices.Max(led[1:]))
}

// watchErrorReplies returns a function that fails the test if the first node has sent an error reply since, even one that the library ignores. NOSCRIPT is
// part of how scripts are loaded. Call the function before workers stop: the commands of a client that disconnects count as failed.
func watchErrorReplies(t *testing.T, to target) (check func()) {
	if to.redis {
		return func() {} // Redis 7.0 rejects CLIENT SETINFO
	}
	count := func() map[string]string {
		client := redis.NewClient(&redis.Options{Addr: to.plain[0], DisableIdentity: true, Protocol: 2})
		defer func() { _ = client.Close() }()
		info, err := client.InfoMap(t.Context(), "errorstats").Result()
		if err != nil {
			t.Error(err)
		}
		delete(info["Errorstats"], "errorstat_NOSCRIPT")
		return info["Errorstats"]
	}
	before := count()
	return func() {
		if after := count(); !maps.Equal(before, after) {
			t.Errorf("error replies: got %v, want %v as before", after, before)
		}
	}
}
