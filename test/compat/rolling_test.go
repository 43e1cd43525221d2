package compat

import (
	"net"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// localNode is a node of katakv up that a test can restart and partition.
type localNode struct {
	PID                                  int
	Peer, Cluster, Plain, HTTP, Sentinel string
	Args                                 []string

	binary string
	// sentinelPID is set for Redis, whose sentinel is a separate process.
	sentinelPID int
	// link is locked to stop all traffic to the peer port. That works once the node has been restarted.
	link    sync.RWMutex
	proxied sync.Once
}

// waitUntil waits until a condition holds.
func waitUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if !holdsWithin(stallTimeout, holds) {
		t.Fatalf("waited %v for %s", stallTimeout, what)
	}
}

func signal(t *testing.T, pid int, s syscall.Signal) {
	t.Helper()
	if s == syscall.SIGSTOP {
		suspend(t, pid)
	} else if err := syscall.Kill(pid, s); err != nil {
		t.Fatal(err)
	}
}

// restart starts the node once its process has ended, with a proxy in front of its peer port, and waits until the cluster is healthy.
func (n *localNode) restart(t *testing.T) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs the address 127.0.0.2")
	}
	waitUntil(t, "the end of a node", func() bool { return syscall.Kill(n.PID, 0) != nil })
	inner := strings.Replace(n.Peer, "127.0.0.1", "127.0.0.2", 1)
	n.proxied.Do(func() { n.proxy(t, inner) })
	n.start(t, "--peer-listen", inner, "--advertise-peer", n.Peer)
}

func (n *localNode) start(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command(n.binary, slices.Concat(n.Args, args)...)
	cmd.Env = append(cmd.Environ(), "KATAKV_LOCAL_NODES=3", "GOMAXPROCS=1")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n.PID = cmd.Process.Pid
	var running sync.WaitGroup
	running.Go(func() { _ = cmd.Wait() })
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		running.Wait()
	})
	n.awaitHealthy(t)
}

func (n *localNode) awaitHealthy(t *testing.T) {
	t.Helper()
	if err := works(n.binary, "status", "--wait", "--timeout", stallTimeout.String(), "--addr", n.HTTP)(); err != nil {
		t.Fatal(err)
	}
}

func (n *localNode) proxy(t *testing.T, inner string) {
	listener, err := net.Listen("tcp", n.Peer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			peer, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(gatedConn{peer, &n.link}, []string{inner})
		}
	}()
}

// gatedConn holds back what it has read while link is locked.
type gatedConn struct {
	net.Conn
	link *sync.RWMutex
}

func (c gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.link.RLock()
	defer c.link.RUnlock()
	return n, err
}

// starvedAfter is the duration of a write from which an overloaded machine may have triggered the timeouts of nodes or clients. Then a restart is not the only fault.
const starvedAfter = 800 * time.Millisecond

// counter increments one key with one client until it is stopped.
type counter struct {
	name string
	stop func()
	mu   struct {
		sync.Mutex
		acknowledged int
		// unacknowledged counts increments that took effect without a reply, or twice.
		unacknowledged int
		errors         []string
		starved        bool
	}
}

type counters []*counter

// startCounters starts a counter for each client that supports Sentinel, or only for some.
func startCounters(t *testing.T, s setup, only ...string) (all counters) {
	newer := client{"newer redis-py", program("../"+newerPython, "redispy.py"), 3, false, works(newerPython, "-c", "import redis")}
	for _, c := range append(slices.Clone(clients), newer) {
		if c.name == "phpredis" {
			continue // it leaves asking the sentinels to the application
		}
		if len(only) > 0 && !slices.Contains(only, c.name) {
			continue
		}
		if err := c.lacks(); err != nil {
			missing(t, err.Error())
		}
		s.Protocol, s.Name = c.newest, "counter"
		a, err := c.open(t.Context(), s)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		done := make(chan struct{})
		var running sync.WaitGroup
		counter := &counter{name: c.name, stop: sync.OnceFunc(func() {
			close(done)
			running.Wait()
			_ = a.Close() // clients log lost connections
		})}
		running.Go(func() { counter.run(t, a, done) })
		t.Cleanup(counter.stop)
		all = append(all, counter)
	}
	all.awaitProgress(t, "the start")
	return all
}

func (c *counter) run(t *testing.T, a app, done <-chan struct{}) {
	for key, last := newPrefix(t), 0; ; {
		began := time.Now()
		counts, err := a.Count(key)
		c.mu.Lock()
		c.mu.starved = c.mu.starved || !*thorough && time.Since(began) > starvedAfter
		switch {
		case err != nil:
			c.mu.errors = append(c.mu.errors, err.Error())
		case counts[0] <= last:
			t.Errorf("%s: got %d after %d: an acknowledged write is lost", c.name, counts[0], last)
		default:
			c.mu.acknowledged++
			c.mu.unacknowledged += counts[0] - last - 1
			last = counts[0]
		}
		c.mu.Unlock()
		select {
		case <-done:
			return
		case <-time.After(10 * time.Millisecond): // real time: paces the load
		}
	}
}

func (c *counter) acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.acknowledged
}

func (all counters) awaitProgress(t *testing.T, after string) {
	t.Helper()
	for _, c := range all {
		goal := c.acknowledged() + 3
		waitUntil(t, c.name+" after "+after, func() bool { return c.acknowledged() >= goal })
	}
}

func (all counters) stop() {
	for _, c := range all {
		c.stop()
	}
}

// resends are the clients that by default send a write again when its connection closes. The others report a closed connection that they did not notice in time.
var resends = []string{"go-redis", "ioredis", "redis-rb"}

// checkRollingRestart restarts every node.
func checkRollingRestart(t *testing.T, nodes []*localNode, all counters) {
	t.Helper()
	all.checkGraceful(t, "a rolling restart", func() {
		for _, n := range nodes {
			signal(t, n.PID, syscall.SIGTERM)
			n.restart(t)
			all.awaitProgress(t, "a restart")
		}
	})
}

// checkGraceful runs a maintenance operation. Each write must be executed exactly once if it was acknowledged, and otherwise not at all.
func (all counters) checkGraceful(t *testing.T, what string, operation func()) {
	t.Helper()
	for _, c := range all { // the first write has waited for its program to start
		c.mu.Lock()
		c.mu.starved, c.mu.unacknowledged, c.mu.errors = false, 0, nil
		c.mu.Unlock()
	}
	operation()
	for _, c := range all {
		c.mu.Lock()
		report := t.Logf
		if !c.mu.starved && (c.mu.unacknowledged > 0 || len(c.mu.errors) > 0 && slices.Contains(resends, c.name)) {
			report = t.Errorf
		}
		report("%s in %s: %d writes acknowledged, %d more executed, errors: %q", c.name, what, c.mu.acknowledged, c.mu.unacknowledged, c.mu.errors)
		c.mu.Unlock()
	}
}
