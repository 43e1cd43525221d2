package compat

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// cachingClient is one that keeps what it has read until the server tells it of a change.
type cachingClient struct {
	name  string
	open  func(setup) (cachingReader, error)
	lacks func() error
}

// cachingReader reads counters through its cache.
type cachingReader interface {
	Read(key string) (int, error)
	// Cached returns how many keys are in the cache, or how often it has answered.
	Cached() (int, error)
	Close() error
}

// newerPython has a redis-py with a cache, which Debian's lacks; .ci/run installs it.
const newerPython = "../../.bin/redis-py/bin/python3"

var cachingClients = []cachingClient{
	{"rueidis", openCachingRueidis, nothing},
	{"node-redis", cachingProgram("node", "cached.mjs"), installNode},
	{"redis-py", cachingProgram("../"+newerPython, "cached.py"), works(newerPython, "-c", "import redis.cache")},
}

func cachingProgram(command ...string) func(setup) (cachingReader, error) {
	return func(s setup) (cachingReader, error) { return openProcess(s, command...) }
}

func (p *process) Read(key string) (int, error) { return call[int](p, "read", []byte(key)) }

func (p *process) Cached() (int, error) { return call[int](p, "cached") }

type cachingRueidis struct {
	rueidis.Client
	hits int
}

func openCachingRueidis(s setup) (cachingReader, error) {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: s.Nodes, ForceSingleClient: !s.Cluster})
	return &cachingRueidis{Client: client}, err
}

func (r *cachingRueidis) Read(key string) (int, error) {
	result := r.DoCache(context.Background(), r.B().Get().Key(key).Cache(), time.Hour)
	if result.IsCacheHit() {
		r.hits++
	}
	count, err := result.AsInt64()
	return int(count), err
}

func (r *cachingRueidis) Cached() (int, error) { return r.hits, nil }

func (r *cachingRueidis) Close() error {
	r.Client.Close()
	return nil
}

// cacheOn reads counters through a cache while another client raises them, before a node dies and after. Soon the cache has the latest counts, and never
// goes back.
func cacheOn(t *testing.T, c cachingClient, s setup, name string, to target, killed *atomic.Bool, ready func()) {
	signal := func() {
		if ready != nil {
			ready()
			ready = nil
		}
	}
	defer signal()
	if err := c.lacks(); err != nil {
		if requireAll() {
			t.Errorf("%s: %v, and KATAKV_REQUIRE=1 forbids to leave it out", name, err)
		}
		t.Logf("%s is left out: %v", name, err)
		return
	}
	writer := redis.NewClusterClient(&redis.ClusterOptions{Addrs: to.cluster, ClusterStateReloadInterval: time.Second})
	defer func() { _ = writer.Close() }()
	prefix := strings.ReplaceAll(newPrefix(t), " ", "-") + strings.ReplaceAll(name, " ", "-")
	counts, seen := make([]int, 10), make([]int, 10) // on all nodes
	raise := func(i int) {
		if n, err := writer.Incr(context.Background(), fmt.Sprint(prefix, i)).Result(); err == nil {
			counts[i] = int(n)
		}
	}
	for i := range counts {
		raise(i)
	}
	reader, err := c.open(s)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	defer func() { _ = reader.Close() }() // it may complain of the node
	var failed error
	readAll := func() (latest bool) {
		latest = true
		for i := range counts {
			n, err := reader.Read(fmt.Sprint(prefix, i))
			if err != nil {
				failed, latest = err, false
				continue
			}
			if n < seen[i] {
				t.Errorf("%s: the cache goes back from %d to %d", name, seen[i], n)
			}
			seen[i], latest = n, latest && n >= counts[i]
		}
		return latest
	}
	await := func(when string) {
		if !holdsWithin(callTimeout, readAll) {
			t.Errorf("%s %s: after %v the cache has %v, not %v; the last error: %v", name, when, callTimeout, seen, counts, failed)
		}
	}
	await("before a node dies")
	signal()
	for i := 0; !killed.Load(); i++ {
		raise(i % len(counts))
		readAll()
	}
	before := slices.Clone(counts)
	for i := range counts { // each once more, at the leaders that follow
		if !holdsWithin(stallTimeout, func() bool { raise(i); return counts[i] > before[i] }) {
			t.Errorf("%s: counter %d cannot be incremented after a node died", name, i)
			return
		}
	}
	await("after a node died")
	readAll()
	if cached, err := reader.Cached(); err != nil || cached == 0 {
		t.Errorf("%s: nothing is in the cache: %v", name, err)
	}
}
