package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/memgroup"
)

const (
	// keysPerNode values of valueBytes fit into the caches of a node with nodeMemory.
	keysPerNode, valueBytes, nodeMemory = 5000, 100, "256MiB"
	// warmup lets all clients connect to nodes that have little CPU time.
	warmup = 750 * time.Millisecond
	// startTimeout bounds the start of a cluster, until its leaders are spread.
	startTimeout = time.Minute
	pollInterval = 100 * time.Millisecond
)

// Run runs all trials. It writes each measurement to progress, and a Markdown table to out.
func Run(ctx context.Context, o Options, out, progress io.Writer) error {
	err := o.complete()
	if err != nil {
		return err
	}
	workloads, err := o.workloads()
	if err != nil {
		return err
	}
	o.Binary, err = filepath.Abs(o.Binary)
	if err != nil {
		return err
	}
	var samples []sample
	sizes := slices.Clone(o.Sizes)
	for round := range o.Rounds {
		for _, nodes := range sizes {
			err := runTrial(ctx, &o, nodes, workloads, func(w workload, result *bench.Result) {
				s := sample{workload: w, nodes: nodes, round: round, Result: result}
				samples = append(samples, s)
				_, _ = fmt.Fprintln(progress, s)
			})
			if err != nil {
				return fmt.Errorf("round %d, %d nodes: %w", round+1, nodes, err)
			}
		}
		slices.Reverse(sizes)
	}
	_, err = io.WriteString(out, report(&o, workloads, samples))
	return err
}

// runTrial measures the workloads on a new cluster. It leaves no process, control group or file behind.
func runTrial(
	ctx context.Context, o *Options, nodes int, workloads []workload, record func(workload, *bench.Result),
) (err error) {
	dir, err := os.MkdirTemp(o.Dir, "bench-scale-")
	if err != nil {
		return err
	}
	var groups []*memgroup.Group
	defer func() {
		for _, g := range groups {
			err = errors.Join(err, g.Remove())
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	for range nodes {
		g, err := memgroup.CreateCPU(time.Duration(o.Quota*float64(quotaPeriod)), quotaPeriod)
		if err != nil {
			return err
		}
		groups = append(groups, g)
	}
	c, err := startCluster(ctx, o.Binary, dir, nodes)
	if err != nil {
		return err
	}
	defer c.Stop()
	err = bench.Fill(ctx, loadOf(o, c, workload{"SET", "cluster", o.Pipeline}))
	if err != nil {
		return err
	}
	for i, n := range c.Nodes {
		if err := groups[i].Add(n.PID()); err != nil {
			return err
		}
	}
	for _, w := range workloads {
		result, err := bench.Run(ctx, loadOf(o, c, w))
		if err != nil {
			return fmt.Errorf("%v: %w", w, err)
		}
		record(w, result)
	}
	return nil
}

// startCluster returns a new cluster once each shard has its preferred leader.
func startCluster(ctx context.Context, binary, dir string, nodes int) (*localcluster.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	// By default, local nodes divide the machine's memory and CPUs, so that those of a small cluster would get more.
	c, err := localcluster.Start(ctx, localcluster.Options{
		Binary: binary, Dir: dir, Nodes: nodes, ServeArgs: []string{"--memory", nodeMemory},
		Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
			return nil
		},
	})
	if err != nil {
		return nil, err
	}
	isSpread := func() bool {
		view, err := adminapi.FetchCluster(ctx, c.Nodes[0].HTTP, startTimeout)
		return err == nil && !slices.ContainsFunc(view.Shards, func(s adminapi.ShardRow) bool {
			return s.Leader != s.PreferredLeader
		})
	}
	err = c.WaitReady(ctx)
	if err == nil && !clock.Poll(ctx, pollInterval, isSpread) {
		err = fmt.Errorf("wait for the preferred leaders: %w", ctx.Err())
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

func loadOf(o *Options, c *localcluster.Cluster, w workload) bench.Config {
	load := bench.Config{
		Cluster: w.port == "cluster", Connections: o.ClientsPerNode * len(c.Nodes), Pipeline: w.pipeline,
		Keys: int64(keysPerNode * len(c.Nodes)), ValueBytes: valueBytes,
		Warmup: warmup, Duration: o.Duration, Proc: system.Proc(),
	}
	if w.command == "GET" {
		load.ReadPercent = 100
	}
	for _, n := range c.Nodes {
		addr := n.Plain
		if load.Cluster {
			addr = n.Cluster
		}
		load.Addrs, load.ServerPIDs = append(load.Addrs, addr), append(load.ServerPIDs, n.PID())
	}
	return load
}
