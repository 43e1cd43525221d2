package compat

import (
	"cmp"
	"flag"
	"fmt"
	"net"
	"os"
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

// masterFirst returns the nodes in the worst order for a hang: the sentinel that clients prefer is the master's.
func masterFirst(t *testing.T, nodes []*localNode) []*localNode {
	at := slices.Index(nodes, awaitMaster(t, nodes, nil))
	return slices.Concat(nodes[at:], nodes[:at])
}

// hang stops processes until the returned function kills them.
func hang(t *testing.T, pids ...int) (kill func()) {
	var stopped []*os.Process // unlike a pid, it stays valid if a watchdog ends the process
	for _, pid := range pids {
		p, _ := os.FindProcess(pid) // never fails on Unix
		stopped = append(stopped, p)
		signal(t, pid, syscall.SIGSTOP)
	}
	return func() {
		for _, p := range stopped {
			_ = p.Kill()
		}
	}
}

// TestSentinelClientsLeaveAHungMaster uses the default settings of clients and nodes.
func TestSentinelClientsLeaveAHungMaster(t *testing.T) {
	if !*thorough {
		t.Skip("waits for the watchdog: run make sentinel")
	}
	t.Parallel()
	to, _ := startKatakv(t, "--shards", "3")
	to.nodes = masterFirst(t, to.nodes)
	users := startSentinelUsers(t, to, 0, false)
	defer users.stop()
	defer hang(t, to.nodes[0].PID)()
	users.awaitProgress(t, "a hang")
}

// stuckAfter is less than callTimeout, which ends a client.
const stuckAfter = 50 * time.Second

// stuck returns the names of those that make no progress within stuckAfter.
func (u sentinelUsers) stuck() (names []string) {
	var mu sync.Mutex
	var group sync.WaitGroup
	watch := func(name string, resumes func() bool) {
		group.Go(func() {
			if !resumes() {
				mu.Lock()
				defer mu.Unlock()
				names = append(names, name)
			}
		})
	}
	for _, c := range u.counters {
		watch(c.name, func() bool {
			goal := c.acknowledged() + 3
			return holdsWithin(stuckAfter, func() bool { return c.acknowledged() >= goal })
		})
	}
	for _, w := range u.workers {
		watch(w.queue.name, func() bool { return w.await(10, stuckAfter) })
	}
	group.Wait()
	slices.Sort(names)
	return names
}

// TestSentinelClientTimeouts hangs a master and its sentinel without a watchdog, in KataKV and in Redis. It checks the
// recommended client options, and logs which clients are stuck without them.
func TestSentinelClientTimeouts(t *testing.T) {
	if !*thorough {
		t.Skip("waits for the timeouts of clients: run make sentinel")
	}
	for system, start := range map[string]func(*testing.T) []*localNode{
		"Redis": redisWithSentinels,
		"KataKV": func(t *testing.T) []*localNode {
			to, _ := startKatakv(t, "--shards", "3", "--serve-args", "--sentinel-watchdog 0s")
			return to.nodes
		},
	} {
		for _, options := range []bool{false, true} {
			t.Run(fmt.Sprint(system, " options=", options), func(t *testing.T) {
				nodes := masterFirst(t, start(t))
				master := nodes[0]
				users := startSentinelUsers(t, target{nodes: nodes, plain: []string{master.Plain}}, 0, options)
				defer users.stop()
				defer hang(t, master.PID, cmp.Or(master.sentinelPID, master.PID))()
				awaitMaster(t, nodes, master)
				if options {
					// A Celery worker has no timeout for its BRPOP, so no option frees it reliably.
					isCelery := func(w *workers) bool { return w.queue.name == "Celery" }
					sentinelUsers{users.counters, slices.DeleteFunc(slices.Clone(users.workers), isCelery)}.awaitProgress(t, "a hang")
				} else {
					t.Logf("stuck: %q", users.stuck())
				}
			})
		}
	}
}
