// Command compare measures KataKV beside durable Redis and prints how much processor time each takes for a write and for a read. With -peers
// it measures more loads and more systems, and with -collections single collections: see `make bench-peers` and `make bench-collections`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/bench"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	flags.SetOutput(stderr)
	options := bench.PeersOptions{Progress: stderr}
	bindOptions(flags, &options)
	reads := flags.Bool("reads", false, "measure reads only")
	asJSON := flags.Bool("json", false, "print the whole report as JSON")
	peers := flags.Bool("peers", false, "measure more loads, and Redis that syncs every second as well")
	oneAddress := flags.Bool("one-address", false, "measure only the part of -peers that uses one plain port")
	etcd := flags.String("etcd", "", "paths of an etcd server and of the program that loads it, with a comma between them, which -peers measures, too")
	plot := flags.String("svg", "", "file for a plot of what -peers or -scale measures")
	collections := flags.String("collections", "", "measure single collections of these sizes instead, such as 10,1000,1000000")
	scale := flags.Bool("scale", false, "measure with different numbers of clients and of keys instead")
	clients := flags.String("clients", "1,10,100,1000,3000", "numbers of clients for -scale")
	keys := flags.String("keys", "100000,3000000,10000000", "numbers of keys for -scale, in ascending order")
	afterLoad := flags.Int64("after-load", 0, "load so many keys instead, and measure at once, with a mixed load for -duration")
	caches := flags.Int("caches", 0, "measure caches of so many MiB instead: how often a key is there, by policy")
	group := flags.String("beyond", "", "directory of a control group with a memory limit: measure reads of four times as much data instead")
	connections := flags.Int("connections", 32, "that work on a collection at a time")
	commands := flags.String("commands", "", "commands on collections to measure, such as ZRANK,LINDEX, or bytes for what elements take (default: all)")
	search := bindSearchOptions(flags)
	if err := flags.Parse(args); err != nil {
		return 2
	}
	measure := func() error { return compareWithRedis(ctx, options, *reads, *asJSON, stdout) }
	switch {
	case len(search.Parts) > 0:
		search.PeersOptions = options
		measure = func() error { return bench.MeasureSearch(ctx, *search, stdout) }
	case *oneAddress:
		measure = func() error { return compareOneAddress(ctx, options, stdout) }
	case *peers:
		measure = func() error { return comparePeers(ctx, options, *etcd, *plot, stdout) }
	case *scale:
		measure = func() error { return compareAtScale(ctx, options, *clients, *keys, *plot, stdout) }
	case *group != "":
		measure = func() error { return compareWithDisk(ctx, options, *group, stdout) }
	case *afterLoad > 0:
		measure = func() error { return compareAfterLoad(ctx, options, *afterLoad, stdout) }
	case *caches > 0:
		measure = func() error { return compareCaches(ctx, options, *caches, stdout) }
	case *collections != "":
		all := bench.CollectionsOptions{PeersOptions: options, Connections: max(*connections, 1)}
		all.Commands = strings.FieldsFunc(*commands, func(r rune) bool { return r == ',' })
		measure = func() error { return compareCollections(ctx, all, *collections, stdout) }
	}
	return exitCode(measure(), stderr)
}

func exitCode(err error, stderr io.Writer) int {
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "compare:", err)
		return 1
	}
	return 0
}

func bindOptions(flags *flag.FlagSet, options *bench.PeersOptions) {
	flags.StringVar(&options.Binary, "katakv", "", "path of a built katakv; without it Redis is measured alone")
	flags.IntVar(&options.Rounds, "rounds", 3, "measurements of each system with each load")
	flags.DurationVar(&options.Warmup, "warmup", 2*time.Second, "time before each measurement")
	flags.DurationVar(&options.Duration, "duration", 5*time.Second, "of each measurement")
	flags.StringVar(&options.Dir, "dir", "", "where all keep their data (default: here)")
	flags.StringVar(&options.Redis, "redis", "", "path of the redis-server for -peers and -one-address (default: the one in PATH)")
	flags.StringVar(&options.Valkey, "valkey", "", "path of a valkey-server that -peers measures, too")
}

func bindSearchOptions(flags *flag.FlagSet) *bench.SearchOptions {
	var options bench.SearchOptions
	flags.Func("search", "measure these parts of search instead: hnsw,exact,text,tag,writes", func(list string) error {
		options.Parts = strings.Split(list, ",")
		return nil
	})
	flags.Float64Var(&options.Fraction, "fraction", 1, "share of each data set that -search uses")
	flags.IntVar(&options.Builds, "builds", 3, "how often -search builds each HNSW index")
	flags.StringVar(&options.Postgres, "postgres", "", "directory with initdb and a postgres that has pgvector")
	flags.StringVar(&options.Baseline, "baseline", "", "an older katakv, which every part of -search also measures")
	flags.StringVar(&options.Cache, "cache", "bin/bench-cache", "directory for the ground truth of -search")
	return &options
}

func compareWithRedis(ctx context.Context, options bench.PeersOptions, reads, asJSON bool, stdout io.Writer) error {
	both := bench.Options{
		Binary: options.Binary, Rounds: options.Rounds, Warmup: options.Warmup, Duration: options.Duration, Dir: options.Dir, Progress: options.Progress,
	}
	if reads {
		both.Workloads = bench.Reads()
	}
	report, err := bench.Compare(ctx, both)
	if err != nil {
		return err
	}
	if asJSON {
		encoder := json.NewEncoder(stdout)
		encoder.SetIndent("", "  ")
		return encoder.Encode(report)
	}
	_, err = fmt.Fprintln(stdout, strings.Join(report.Figures(), "\n"))
	return err
}

// compareCaches asks for a million keys, of which the caches have room for a part.
func compareCaches(ctx context.Context, options bench.PeersOptions, mebibytes int, stdout io.Writer) error {
	table, err := bench.MeasureCaches(ctx, bench.CachesOptions{
		Binary: options.Binary, Dir: options.Dir, Bytes: mebibytes << 20, Keys: 1_000_000, Requests: 1_000_000,
	})
	if err != nil {
		return err
	}
	_, err = io.WriteString(stdout, table)
	return err
}

func compareAfterLoad(ctx context.Context, options bench.PeersOptions, keys int64, stdout io.Writer) error {
	table, err := bench.MeasureAfterLoad(ctx, bench.AfterLoadOptions{PeersOptions: options, Keys: keys})
	if err != nil {
		return err
	}
	_, err = io.WriteString(stdout, table)
	return err
}

func compareWithDisk(ctx context.Context, options bench.PeersOptions, group string, stdout io.Writer) error {
	table, err := bench.MeasureBeyondMemory(ctx, options, group)
	if err != nil {
		return err
	}
	_, err = io.WriteString(stdout, table)
	return err
}

func compareCollections(ctx context.Context, options bench.CollectionsOptions, sizes string, stdout io.Writer) error {
	var err error
	if options.Sizes, err = numbers[int]("collections", sizes); err != nil {
		return err
	}
	table, err := bench.MeasureCollections(ctx, options)
	if err != nil {
		return err
	}
	_, err = io.WriteString(stdout, table)
	return err
}

// numbers returns the positive numbers in the value of a flag, which have commas between them.
func numbers[T int | int64](flagName, list string) (all []T, err error) {
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("-%s: %q is no positive number", flagName, text)
		}
		all = append(all, T(n))
	}
	return all, nil
}

func compareOneAddress(ctx context.Context, options bench.PeersOptions, stdout io.Writer) error {
	report, err := bench.MeasureOneAddress(ctx, options)
	if err == nil {
		_, err = io.WriteString(stdout, report.Table())
	}
	return err
}

func comparePeers(ctx context.Context, options bench.PeersOptions, etcd, plot string, stdout io.Writer) error {
	if server, loader, ok := strings.Cut(etcd, ","); ok {
		options.Etcd = &bench.Etcd{Server: server, Loader: loader}
	} else if etcd != "" {
		return errors.New("-etcd takes two paths, with a comma between them")
	}
	report, err := bench.MeasurePeers(ctx, options)
	if err != nil {
		return err
	}
	return show(report, plot, stdout)
}

func compareAtScale(ctx context.Context, options bench.PeersOptions, clients, keys, plot string, stdout io.Writer) error {
	scale := bench.ScaleOptions{PeersOptions: options}
	var err error
	if scale.Clients, err = numbers[int]("clients", clients); err != nil {
		return err
	}
	if scale.Keys, err = numbers[int64]("keys", keys); err != nil {
		return err
	}
	report, err := bench.MeasureScale(ctx, scale)
	if err != nil {
		return err
	}
	return show(report, plot, stdout)
}

// report is what was measured, as tables and as a picture.
type report interface {
	Table() string
	SVG() string
}

// show prints a report, and writes its picture if there is to be one.
func show(report report, plot string, stdout io.Writer) error {
	if _, err := io.WriteString(stdout, report.Table()); err != nil || plot == "" {
		return err
	}
	return os.WriteFile(plot, []byte(report.SVG()), 0o600)
}
