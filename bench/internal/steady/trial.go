package steady

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/bench/internal/traffic"
)

// trial is one server under one load, from its start to its removal.
type trial struct {
	options  *Options
	round    int
	scenario scenario
	server   servers.Spec

	nodes servers.Cluster
	meter meter
}

// String names the trial in messages.
func (t *trial) String() string {
	return fmt.Sprintf("round %d, %v, %s", t.round+1, t.scenario, t.server.Name)
}

func (t *trial) run(ctx context.Context, progress io.Writer) (windows []window, err error) {
	dir, err := os.MkdirTemp(t.options.Dir, "katakv-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	volume, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	t.nodes, err = servers.Start(ctx, t.server, servers.Setup{
		Nodes: t.scenario.nodes, Shards: t.scenario.shards, MemoryBytes: t.memoryBytes(),
		Confined: t.scenario.exceedsMemory, Volume: volume, LogDir: dir,
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.nodes.Stop()) }()
	windows, err = t.applyLoad(ctx, progress)
	return windows, t.nodes[0].Explain(ctx, err)
}

func (t *trial) memoryBytes() int64 {
	if t.scenario.exceedsMemory {
		return 2 * t.options.MemoryBytes // with the page cache
	}
	return t.options.MemoryBytes
}

// applyLoad runs the clients, and watches them once all have filled in their data.
func (t *trial) applyLoad(ctx context.Context, progress io.Writer) ([]window, error) {
	var filling, running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	filling.Add(connections)
	for i := range connections {
		c := &client{
			Pipeline: traffic.NewPipeline(uint64(t.round), uint64(i)), firstKey: int64(i) * connectionKeys,
			memoryBytes: t.memoryBytes(), lacksFieldTTLs: t.server.Kvrocks,
		}
		running.Go(func() { cancel(t.runClient(ctx, c, &filling)) })
	}
	filling.Wait()
	return t.watch(ctx, progress)
}

// runClient returns only with an error, at the latest when ctx ends.
func (t *trial) runClient(ctx context.Context, c *client, filling *sync.WaitGroup) error {
	filled := sync.OnceFunc(filling.Done)
	defer filled()
	conn, err := traffic.Dial(ctx, t.nodes[0].Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	err = t.prepare(conn, c)
	filled()
	filling.Wait()
	for err == nil {
		err = t.exchange(conn, c, t.scenario.operation, pipelineOperations)
	}
	return err
}

// prepare sets the load's limit, and writes a connection's share of its data.
func (t *trial) prepare(conn *traffic.Conn, c *client) error {
	if t.scenario.evicts && !t.server.Kvrocks {
		return t.exchange(conn, c, (*client).limitMemory, 1)
	}
	if t.scenario.fill == nil {
		return nil
	}
	for left := t.scenario.fillOperations(c); left > 0; left -= pipelineOperations {
		err := t.exchange(conn, c, t.scenario.fill, min(left, pipelineOperations))
		if err != nil {
			return err
		}
	}
	return nil
}

// exchange sends a pipeline of operations, and counts its replies.
func (t *trial) exchange(conn *traffic.Conn, c *client, operation func(*client), operations int64) error {
	c.Reset()
	for range operations {
		operation(c)
	}
	sent, err := conn.Send(c.Pipeline)
	if err != nil {
		return err
	}
	var seen tally
	for range c.Commands {
		failure, err := conn.Receive(1)
		if err != nil {
			return err
		}
		isMiss := t.scenario.evicts && failure == traffic.MissingData
		if failure == "" || isMiss {
			seen.commands++
			continue
		}
		seen.errors++
		seen.firstError = cmp.Or(seen.firstError, failure)
	}
	seen.slowest = time.Since(sent)
	t.meter.add(seen)
	return nil
}

// watch measures the windows of the running load.
func (t *trial) watch(ctx context.Context, progress io.Writer) ([]window, error) {
	fill := t.meter.take()
	t.meter.add(tally{errors: fill.errors, firstError: fill.firstError})
	ticker := time.NewTicker(t.options.Interval)
	defer ticker.Stop()
	var windows []window
	began, expiredBefore := time.Now(), 0.0
	for elapsed := t.options.Interval; elapsed <= t.options.Duration; elapsed += t.options.Interval {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		w := window{tally: t.meter.take(), length: time.Since(began)}
		began = began.Add(w.length)
		expired, err := t.measureNodes(ctx, &w)
		if err != nil {
			return nil, err
		}
		w.expired, expiredBefore = expired-expiredBefore, expired
		windows = append(windows, w)
		_, _ = fmt.Fprintf(progress, "%v, %v | %v\n", t, elapsed, &w)
	}
	return windows, nil
}

// measureNodes adds the servers' use of resources to a window, and returns how many keys have expired so far.
func (t *trial) measureNodes(ctx context.Context, w *window) (expired float64, err error) {
	err = t.nodes.Each(func(p *servers.Process) error {
		own, expiredErr := p.ExpiredKeys(ctx)
		peakBytes, peakErr := p.TakePeakBytes()
		diskBytes, diskErr := p.DiskBytes()
		expired += own
		w.include(resources{layers: p.Layers(ctx), peakBytes: peakBytes, diskBytes: diskBytes})
		return errors.Join(expiredErr, peakErr, diskErr)
	})
	return expired, err
}
