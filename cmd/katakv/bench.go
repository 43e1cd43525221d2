package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/bench"
)

type benchFlags struct {
	config bench.Config
	fill   bool
	asJSON bool
}

func newBenchCommand() *cobra.Command {
	var f benchFlags
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark throughput and latency",
		Long: `Run GET and SET against KataKV or Redis, and report throughput, latency and errors.
The benchmark overwrites the keys from "key:000000000000" on: do not run it in production.

By default each client waits for its replies before it sends more. With --rate, clients send at a fixed
total rate, and latency is measured from the scheduled send time.

Clients use the plain (standalone Redis) ports, or the cluster ports with --cluster.`,
		Example: `  katakv bench --addrs 127.0.0.1:7301,127.0.0.1:7302
  katakv bench --rate 5000 --connections 1000
  katakv bench --addrs 127.0.0.1:7201 --cluster --fill --pipeline 16 --server-pids 4711,4712,4713 --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringSliceVar(&f.config.Addrs, "addrs", nil, "node addresses, HOST:PORT,..."+addressDefault)
	flags.BoolVar(&f.config.Cluster, "cluster", false,
		"use the Redis Cluster protocol: send each key to its shard's leader")
	flags.IntVar(&f.config.Connections, "connections", 64, "concurrent clients")
	flags.IntVar(&f.config.Pipeline, "pipeline", 1, "operations that each client has in flight")
	flags.Float64Var(&f.config.Rate, "rate", 0, "total ops/s (default unlimited)")
	flags.IntVar(&f.config.ValueBytes, "value-bytes", 128, "size of a value")
	flags.Int64Var(&f.config.Keys, "keys", 100_000, "number of keys, chosen uniformly")
	flags.IntVar(&f.config.ReadPercent, "reads", 0, "percentage of GET; the rest is SET")
	flags.BoolVar(&f.fill, "fill", false, "write every key once before measuring")
	flags.DurationVar(&f.config.Duration, "duration", 5*time.Second, "measured time")
	flags.Int64Var(&f.config.Operations, "operations", 0, "stop after this many operations, instead of --duration")
	flags.DurationVar(&f.config.Warmup, "warmup", 2*time.Second, "warm-up time, not measured")
	flags.IntVar(&f.config.WaitReplicas, "wait", 0, "send WAIT N 0 after each batch of writes (Redis)")
	flags.DurationVar(&f.config.Timeout, "timeout", 10*time.Second, "reply timeout")
	positive(flags, "timeout")
	flags.Uint64Var(&f.config.Seed, "seed", 1, "random seed for keys and values")
	flags.IntSliceVar(&f.config.ServerPIDs, "server-pids", nil,
		"local server processes whose CPU time is reported (Linux)")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
	return cmd
}

// benchReport is the output of `katakv bench --json`.
type benchReport struct {
	Workload benchWorkload `json:"workload"`
	*bench.Result
}

type benchWorkload struct {
	Cluster     bool    `json:"cluster"`
	Connections int     `json:"connections"`
	Pipeline    int     `json:"pipeline"`
	Rate        float64 `json:"rate,omitempty"`
	ValueBytes  int     `json:"valueBytes"`
	Keys        int64   `json:"keys"`
	ReadPercent int     `json:"readPercent"`
	Wait        int     `json:"wait"`
	Seed        uint64  `json:"seed"`
}

// run runs 'katakv bench': it resolves the addresses to plain or cluster ports, writes all keys first with --fill, runs
// the workload, and prints the result. The JSON output includes the workload's parameters.
func (f *benchFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.Plain}}
	if f.config.Cluster {
		resolver.Accept = []discovery.Port{discovery.Cluster}
	}
	f.config.Addrs, _ = resolveAddresses(ctx, stderr, resolver, f.config.Addrs)
	if err := f.config.Validate(); err != nil {
		return &usageError{err}
	}
	f.config.Proc, f.config.Access = system.Proc(), clientOptions(ctx, 0)
	if f.config.Proc == nil && len(f.config.ServerPIDs) > 0 {
		return usagef("--server-pids needs Linux; on this system, read the servers' CPU time with INFO cpu")
	}
	if f.fill {
		if !f.asJSON {
			_, _ = fmt.Fprintf(stderr, "Writing %s ...\n", english.Count(f.config.Keys, "key"))
		}
		if err := bench.Fill(ctx, f.config); err != nil {
			return err
		}
	}
	if !f.asJSON {
		_, _ = fmt.Fprintf(stderr, "Measuring ...\n")
	}
	result, err := bench.Run(ctx, f.config)
	if err != nil {
		return err
	}
	if f.asJSON {
		c := f.config
		return writeJSON(stdout, benchReport{
			Workload: benchWorkload{
				Cluster: c.Cluster, Connections: c.Connections, Pipeline: c.Pipeline, Rate: c.Rate,
				ValueBytes: c.ValueBytes, Keys: c.Keys,
				ReadPercent: c.ReadPercent, Wait: c.WaitReplicas, Seed: c.Seed,
			},
			Result: result,
		})
	}
	return writeBench(stdout, result)
}

// writeBench prints a benchmark result as text: throughput, latency percentiles in milliseconds, anything that distorts
// them (misses, redirects, unsent operations, errors), and the CPU usage of servers and client.
func writeBench(w io.Writer, r *bench.Result) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintf(t, "%.0f operations/s (%d in %.1f s)\n\n", r.OperationsPerSecond, r.Operations, r.Seconds)
	_, _ = fmt.Fprintln(t, "ms\tmean\tp50\tp95\tp99\tp99.9\tmax\t")
	for _, kind := range []struct {
		name    string
		latency *bench.Latency
	}{{"GET", r.Reads}, {"SET", r.Writes}} {
		if l := kind.latency; l != nil {
			_, _ = fmt.Fprintf(t, "%s\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t\n", kind.name,
				l.MeanMicros/1000, l.P50Micros/1000,
				l.P95Micros/1000, l.P99Micros/1000, l.P999Micros/1000, l.MaxMicros/1000)
		}
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	_, _ = fmt.Fprintln(w)
	if r.Misses > 0 {
		_, _ = fmt.Fprintf(w, "%d reads found no value: write the keys first with --fill\n", r.Misses)
	}
	if r.Redirects > 0 {
		_, _ = fmt.Fprintf(w, "%d redirects were followed\n", r.Redirects)
	}
	if r.Unsent > 0 {
		_, _ = fmt.Fprintf(w, "%d operations were not sent, because all clients were busy: "+
			"lower --rate or raise --connections\n",
			r.Unsent)
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Errors)) {
		_, _ = fmt.Fprintf(w, "%d errors %s, such as: %s\n", r.Errors[kind], kind, r.FirstErrors[kind])
	}
	if len(r.Servers) > 0 {
		_, _ = fmt.Fprintf(w, "servers: %.1f us of CPU time per operation, %.2f cores, %d MiB resident in all\n",
			r.ServerMicrosPerOperation, r.ServerCores, r.ServerRSSBytes>>20)
	}
	others := ""
	if system.Proc() != nil {
		others = fmt.Sprintf("; everything else on the machine: %.2f cores", r.OtherCores)
	}
	_, err := fmt.Fprintf(w, "this client: %.2f cores%s\n", r.ClientCores, others)
	return err
}
