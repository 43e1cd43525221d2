// Command beyond compares KataKV with Kvrocks on data that exceeds memory, on a slow disk. It needs Linux, root
// and fio. `make bench-beyond` runs it, and package bench/internal/beyond explains the method and the columns.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/bench/internal/beyond"
	"github.com/katakv/katakv/bench/internal/slowdisk"
	"github.com/katakv/katakv/internal/base/bytesize"
)

func main() {
	slowdisk.RunIfHelper()
	ctx, stop := signal.NotifyContext(context.Background(),
		syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("beyond", flag.ContinueOnError)
	flags.SetOutput(stderr)
	options := bindOptions(flags)
	if err := flags.Parse(args); err != nil {
		return 2
	}
	if flags.NArg() > 0 {
		_, _ = fmt.Fprintf(stderr, "beyond: unexpected argument %q\n", flags.Arg(0))
		return 2
	}
	if err := beyond.Run(ctx, *options, stdout, stderr); err != nil {
		_, _ = fmt.Fprintln(stderr, "beyond:", err)
		return 1
	}
	return 0
}

func bindOptions(flags *flag.FlagSet) *beyond.Options {
	o := new(beyond.Options)
	bind := func(name, initial, usage string, set func(string) error) {
		_ = set(initial) // the defaults are valid
		flags.Func(name, usage+" (default "+initial+")", set)
	}
	bind("servers", "bin/katakv,kvrocks-workers,kvrocks-blob", "`list` of katakv binaries and Kvrocks "+
		"configurations; :NAME=VALUE after one adds an environment variable or a directive", setList(&o.Servers))
	bind("disks", "slow", "`list` of fast, slow and undelayed", setList(&o.Disks))
	bind("data", "2GB", "`size` of the keys and values of each data set", setSize(&o.DataBytes))
	bind("memory", "512MiB", "`size` of each server's memory, including the page cache", setSize(&o.MemoryBytes))
	flags.IntVar(&o.Nodes, "nodes", 1, "size of each KataKV cluster; all nodes share the disk")
	flags.StringVar(&o.Kvrocks, "kvrocks", "kvrocks", "`path` of the Kvrocks binary")
	flags.StringVar(&o.Sets, "sets", "",
		"`regexp` for the data sets: small, large, hashes, timelines, sets, lists, streams, expiring")
	flags.StringVar(&o.Rows, "rows", "", "`regexp` for the workloads; ^load$ runs only the loads")
	flags.StringVar(&o.Dir, "dir", ".", "`directory` on the disk to measure")
	flags.DurationVar(&o.Delay, "delay", time.Millisecond, "delay of each read of the slow disk")
	flags.BoolVar(&o.DelayLoad, "delay-load", false, "delay the slow disk's reads during the load, too")
	// Release 0.8.0 defers compactions for less than the default.
	flags.DurationVar(&o.Quiet, "quiet", 4*time.Second, "for how long a server must be idle before each workload")
	flags.DurationVar(&o.Duration, "duration", 15*time.Second, "time for each workload")
	flags.DurationVar(&o.TTL, "ttl", time.Minute, "TTL of the expiring keys, which are written at least 2.25 times as long")
	flags.IntVar(&o.Rounds, "rounds", 3, "repetitions, each with a new load")
	return o
}

func setList(list *[]string) func(string) error {
	return func(text string) error {
		*list = strings.Split(text, ",")
		return nil
	}
}

func setSize(size *int64) func(string) error {
	return func(text string) (err error) {
		*size, err = bytesize.Parse(text)
		return err
	}
}
