package compat

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// testNodeDies kills a node while every client counts: all of them go on without it, and nothing that they were told is lost. Others read what is counted
// through caches of their own. Cluster clients find the other nodes themselves, plain ones reach them through a balancer.
func testNodeDies(t *testing.T, to target) {
	if len(to.pids) == 0 {
		t.Skip("only nodes that this test has started may be killed")
	}
	redis.SetLogger(silence{}) // it tells of the node
	ways := map[string]setup{"cluster": {Cluster: true, Nodes: to.cluster}, "plain": {Nodes: []string{balance(t, to.plain)}}}
	var killed atomic.Bool
	var ready, done sync.WaitGroup
	for _, c := range clients {
		if c.lacks() != nil {
			continue // another test says so
		}
		for name, s := range ways {
			s.Protocol, s.Name = c.newest, "counter"
			ready.Add(1)
			done.Go(func() { countOn(t, c, s, c.name+" "+name, newPrefix(t), &killed, ready.Done) })
		}
	}
	for _, c := range cachingClients {
		for name, s := range ways {
			ready.Add(1)
			done.Go(func() { cacheOn(t, c, s, c.name+" "+name, to, &killed, ready.Done) })
		}
	}
	ready.Wait()
	if err := syscall.Kill(to.pids[0], syscall.SIGKILL); err != nil {
		t.Error(err)
	}
	killed.Store(true)
	done.Wait()
}

// countOn counts on all nodes until, after one was killed, every key could be reached twice.
func countOn(t *testing.T, c client, s setup, name, prefix string, killed *atomic.Bool, ready func()) {
	a, err := c.open(context.WithoutCancel(t.Context()), s)
	if err != nil {
		ready()
		t.Errorf("%s: %v", name, err)
		return
	}
	defer func() { _ = a.Close() }() // it may complain of the node
	keys := make([]string, 20)       // on all nodes
	last := make([]int, len(keys))
	for i := range keys {
		keys[i] = prefix + string(rune('a'+i))
	}
	var failed error
	failures := 0
	round := func() (complete bool) {
		complete = true
		for i, key := range keys {
			counts, err := a.Count(key)
			if err != nil {
				failed, complete = err, false
				failures++
				continue
			}
			if counts[0] <= last[i] {
				t.Errorf("%s: got %d after %d", name, counts[0], last[i])
			}
			last[i] = counts[0]
		}
		return complete
	}
	if !round() {
		t.Errorf("%s: before any node died: %v", name, failed)
	}
	ready()
	for !killed.Load() {
		round()
	}
	began := time.Now()
	for range 2 {
		if !holdsWithin(stallTimeout, round) {
			t.Errorf("%s: still fails %v after a node died: %v", name, stallTimeout, failed)
			return
		}
	}
	t.Logf("%s: all keys %.1f s after a node died, %d failures, the last: %v", name, time.Since(began).Seconds(), failures, failed)
}

// balance returns an address that leads to the first of several that answers.
func balance(t *testing.T, addrs []string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(client, addrs)
		}
	}()
	return listener.Addr().String()
}

func forward(client net.Conn, addrs []string) {
	defer func() { _ = client.Close() }()
	for _, addr := range addrs {
		node, err := net.Dial("tcp", addr)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(node, client)
			_ = node.Close()
		}()
		_, _ = io.Copy(client, node)
		return
	}
}
