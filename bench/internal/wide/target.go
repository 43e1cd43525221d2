package wide

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// connections is the number of clients that send commands.
	connections = 4
	// clusterMark before the path of a katakv binary selects clusterNodes, which is the size of `katakv up`.
	clusterMark, clusterNodes = "up@", 3
	// memoryBytes holds the data of any row.
	memoryBytes = 1 << 30
)

// errRefused means that a server has answered with an error. The other servers do so for what they lack.
var errRefused = errors.New("the server has refused")

// worker does some operations, and returns their number.
type worker func() (operations int, err error)

// row is one workload on one input.
type row struct {
	name string
	// prepare writes the data, and returns the clients. They may be used until the context ends.
	prepare func(context.Context, *target) ([]worker, error)
	// runsOnce is set if a worker cannot be repeated.
	runsOnce bool
}

// sample is one measurement of a row on a server. Its numbers are NaN if the server lacks the workload.
type sample struct{ perSecond, cpuMicros float64 }

// target is a running server.
type target struct {
	name, dir string
	spec      servers.Spec
	cluster   servers.Cluster
	control   *client.Conn
	// source is the Redis of the current row, if that is a live import.
	source servers.Cluster
}

func startTarget(ctx context.Context, o *Options, name string) (*target, error) {
	program, isCluster := strings.CutPrefix(name, clusterMark)
	spec, err := servers.Parse(program, o.Peers)
	if err != nil {
		return nil, err
	}
	t := &target{name: name, spec: spec}
	t.dir, err = os.MkdirTemp(o.Dir, "wide-")
	if err != nil {
		return nil, err
	}
	setup := servers.Setup{Nodes: 1, MemoryBytes: memoryBytes, Volume: t.dir, LogDir: t.dir}
	if isCluster {
		setup.Nodes, setup.Shards = clusterNodes, placement.DefaultShards(clusterNodes)
	}
	t.cluster, err = servers.Start(ctx, spec, setup)
	if err == nil {
		t.control, err = client.Dial(ctx, t.cluster[0].Addr, client.Options{})
	}
	if err != nil {
		return nil, errors.Join(err, t.stop())
	}
	return t, nil
}

func (t *target) stop() error {
	if t.control != nil {
		_ = t.control.Close() // the server is killed anyway
	}
	return errors.Join(t.cluster.Stop(), os.RemoveAll(t.dir))
}

// measure times a row, and deletes its data.
func (t *target) measure(ctx context.Context, r *row, duration time.Duration) (sample, error) {
	s, err := t.time(ctx, r, duration)
	if err != nil {
		s = sample{math.NaN(), math.NaN()}
	}
	if errors.Is(err, errRefused) && !t.spec.IsKataKV() {
		err = nil
	}
	err = errors.Join(err, t.source.Stop(), t.deleteAll(ctx))
	t.source = nil
	return s, err
}

func (t *target) time(ctx context.Context, r *row, duration time.Duration) (sample, error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	workers, err := r.prepare(ctx, t)
	if err != nil {
		return sample{}, err
	}
	cpuBefore, err := t.cluster.CPUTime()
	if err != nil {
		return sample{}, err
	}
	var operations atomic.Int64
	var clients sync.WaitGroup
	failures, began := make([]error, len(workers)), time.Now()
	for i, work := range workers {
		clients.Go(func() {
			for goesOn := true; goesOn; {
				var done int
				done, failures[i] = work()
				operations.Add(int64(done))
				goesOn = failures[i] == nil && !r.runsOnce && time.Since(began) < duration
			}
		})
	}
	clients.Wait()
	took, total := time.Since(began), float64(operations.Load())
	cpuAfter, err := t.cluster.CPUTime()
	cpuMicros := float64((cpuAfter - cpuBefore).Microseconds())
	return sample{total / took.Seconds(), cpuMicros / total}, cmp.Or(cmp.Or(failures...), err)
}

// dump returns the serialized value of a key.
func (t *target) dump(ctx context.Context, key string) (string, error) {
	reply, err := t.entryOf(key).Do(ctx, "DUMP", key)
	return string(reply.Bytes), err
}

// deleteAll deletes the keys by name, because the range deletions of FLUSHALL would slow the next rows. A Redis Cluster
// has no such deletions, and refuses a DEL of keys in several slots.
func (t *target) deleteAll(ctx context.Context) error {
	const keysAtATime = 1000
	if t.spec.RedisCluster {
		return t.entries().Each(func(p *servers.Process) error {
			_, err := p.Do(ctx, "FLUSHALL")
			return err
		})
	}
	_, _ = t.control.Do(ctx, "FT.DROPINDEX", "index") // most rows have none
	keys, err := t.control.Do(ctx, "KEYS", "*")
	if err != nil {
		return err
	}
	for some := range slices.Chunk(keys.Elems, keysAtATime) {
		args := []any{"DEL"}
		for i := range some {
			args = append(args, some[i].Bytes)
		}
		_, err = t.control.Do(ctx, args...)
		if err != nil {
			return err
		}
	}
	return nil
}
