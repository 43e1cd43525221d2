package compat

import (
	"flag"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const masterName = "mymaster"

var thorough = flag.Bool("thorough", false, "on a quiet machine: also test job queues and hangs through Sentinel, and excuse no slow write")

func sentinelsOf(nodes []*localNode) (addrs []string) {
	for _, n := range nodes {
		addrs = append(addrs, n.Sentinel)
	}
	return addrs
}

// awaitMaster waits until the sentinels of all nodes but a lost one name the same one of these nodes, and returns it.
func awaitMaster(t *testing.T, nodes []*localNode, lost *localNode) (master *localNode) {
	t.Helper()
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *localNode) bool { return n == lost })
	var sentinels []*redis.SentinelClient
	for _, n := range nodes {
		s := redis.NewSentinelClient(&redis.Options{Addr: n.Sentinel})
		defer func() { _ = s.Close() }()
		sentinels = append(sentinels, s)
	}
	waitUntil(t, "all sentinels to name one healthy node", func() bool {
		votes := map[string]int{}
		for _, s := range sentinels {
			if address := s.GetMasterAddrByName(t.Context(), masterName).Val(); len(address) == 2 {
				votes[net.JoinHostPort(address[0], address[1])]++
			}
		}
		return slices.ContainsFunc(nodes, func(n *localNode) bool { master = n; return votes[n.Plain] == len(nodes) })
	})
	return master
}

// sentinelUsers are clients and job queues that know only the sentinels.
type sentinelUsers struct {
	counters counters
	workers  []*workers
}

func startSentinelUsers(t *testing.T, to target, database int, detectHangs bool) (u sentinelUsers) {
	for i := range libraries {
		l := &libraries[i]
		if !*thorough || !slices.Contains([]string{"BullMQ", "Sidekiq", "Celery"}, l.name) {
			continue
		}
		if err := l.lacks(); err != nil {
			missing(t, err.Error())
		}
		q := newQueue(t, l, to.plain[0], database, 100)
		q.detectHangs = detectHangs
		for _, n := range to.nodes {
			q.sentinels = append(q.sentinels, split(t, n.Sentinel))
		}
		u.workers = append(u.workers, q.start(t, 1))
	}
	u.counters = startCounters(t, setup{Sentinel: true, Nodes: sentinelsOf(to.nodes), DetectHangs: detectHangs})
	u.awaitProgress(t, "the start")
	return u
}

func (u sentinelUsers) awaitProgress(t *testing.T, after string) {
	t.Helper()
	began := time.Now()
	u.counters.awaitProgress(t, after)
	t.Logf("all clients work %.1f s after %s", time.Since(began).Seconds(), after)
	for _, w := range u.workers {
		if !w.await(10, stallTimeout) { // more than a worker prefetches
			t.Fatalf("%s makes no progress after %s: %s", w.queue.name, after, w.queue.takeProblems())
		}
		t.Logf("%s works %.1f s after %s. %s", w.queue.name, time.Since(began).Seconds(), after, w.queue.takeProblems())
	}
}

func (u sentinelUsers) stop() {
	u.counters.stop()
	for _, w := range u.workers {
		if w.running() {
			_ = syscall.Kill(-w.pid, syscall.SIGKILL)
		}
	}
}

// TestSentinelClients checks that clients with their default settings resume by themselves when the master restarts, is partitioned or dies.
func TestSentinelClients(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	to, _ := startKatakv(t, "--shards", "3")
	users := startSentinelUsers(t, to, 0, false)
	defer users.stop()
	checkRollingRestart(t, to.nodes, users.counters)
	users.awaitProgress(t, "a rolling restart")

	master := awaitMaster(t, to.nodes, nil)
	master.link.Lock()
	awaitMaster(t, to.nodes, master)
	users.awaitProgress(t, "a partition")
	master.link.Unlock()
	master.awaitHealthy(t)

	master = awaitMaster(t, to.nodes, nil)
	signal(t, master.PID, syscall.SIGKILL)
	awaitMaster(t, to.nodes, master)
	users.awaitProgress(t, "a kill")
}

// TestSentinelClientsLeaveAHungMaster gives timeouts to the clients that have none: no server can end their wait for a stopped process.
func TestSentinelClientsLeaveAHungMaster(t *testing.T) {
	if !*thorough {
		t.Skip("waits for the timeouts of clients: run make sentinel")
	}
	t.Parallel()
	to, _ := startKatakv(t, "--shards", "3")
	defaults := startCounters(t, setup{Sentinel: true, Nodes: sentinelsOf(to.nodes)}, "go-redis", "rueidis", "node-redis", "redis-rb")
	defer defaults.stop()
	master := awaitMaster(t, to.nodes, nil)
	at := slices.Index(to.nodes, master)
	to.nodes[0], to.nodes[at] = master, to.nodes[0] // the worst case: the sentinel that clients use hangs too
	users := startSentinelUsers(t, to, 1, true)
	defer users.stop()
	signal(t, master.PID, syscall.SIGSTOP)
	kill := sync.OnceFunc(func() { signal(t, master.PID, syscall.SIGKILL) })
	defer kill()
	awaitMaster(t, to.nodes, master)
	defaults.awaitProgress(t, "a hang, with default settings")
	// A Celery worker has no timeout for its BRPOP, so it waits until its connection ends.
	isCelery := func(w *workers) bool { return w.queue.name == "Celery" }
	sentinelUsers{users.counters, slices.DeleteFunc(slices.Clone(users.workers), isCelery)}.awaitProgress(t, "a hang")
	kill()
	users.awaitProgress(t, "the end of the hung process")
}
