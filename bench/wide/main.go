// Command wide compares every command of KataKV with Redis, a Redis Cluster and Kvrocks. It needs Linux.
// `make bench-wide` runs it, and package bench/internal/wide explains the rows and the columns.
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

	"github.com/katakv/katakv/bench/internal/wide"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("wide", flag.ContinueOnError)
	flags.SetOutput(stderr)
	var o wide.Options
	servers := flags.String("servers", "bin/katakv,up@bin/katakv,kvrocks,redis,redis-cluster",
		"`list` of katakv binaries, kvrocks, redis and redis-cluster; up@ before a binary starts three nodes")
	flags.StringVar(&o.Peers.Kvrocks, "kvrocks", "kvrocks", "`path` of the Kvrocks binary")
	flags.StringVar(&o.Peers.Redis, "redis", "redis-server", "`path` of the Redis binary")
	flags.StringVar(&o.Rows, "rows", "", "`regexp` for the rows, such as ^Z.*large")
	flags.StringVar(&o.Dir, "dir", ".", "`directory` on the disk to measure")
	flags.StringVar(&o.Prefix, "prefix", "key:", "`text` at the start of all keys")
	flags.StringVar(&o.Profiles, "profiles", "", "`directory` for CPU profiles of KataKV")
	flags.Float64Var(&o.Scale, "scale", 1, "`factor` for the sizes of the inputs")
	flags.DurationVar(&o.Duration, "duration", 200*time.Millisecond, "time for each row and server")
	flags.IntVar(&o.Rounds, "rounds", 1, "repetitions")
	err := flags.Parse(args)
	if err != nil {
		return 2
	}
	if flags.NArg() > 0 {
		_, _ = fmt.Fprintf(stderr, "wide: unexpected argument %q\n", flags.Arg(0))
		return 2
	}
	o.Servers = strings.Split(*servers, ",")
	err = wide.Run(ctx, o, stdout, stderr)
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "wide:", err)
		return 1
	}
	return 0
}
