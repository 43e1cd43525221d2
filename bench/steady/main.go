// Command steady compares KataKV with Kvrocks under lasting load. It needs Linux. `make bench-steady` runs it, and
// package bench/internal/steady explains the loads and the columns.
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

	"github.com/katakv/katakv/bench/internal/steady"
	"github.com/katakv/katakv/internal/base/bytesize"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("steady", flag.ContinueOnError)
	flags.SetOutput(stderr)
	o := steady.Options{MemoryBytes: 192 << 20}
	servers := flags.String("servers", "bin/katakv,kvrocks",
		"`list` of katakv binaries, kvrocks and redis; :NAME=VALUE after one adds an environment variable or a directive")
	flags.Func("memory", "`size` of each server's memory (default 192MiB)", func(text string) (err error) {
		o.MemoryBytes, err = bytesize.Parse(text)
		return err
	})
	flags.StringVar(&o.Peers.Kvrocks, "kvrocks", "kvrocks", "`path` of the Kvrocks binary")
	flags.StringVar(&o.Peers.Redis, "redis", "redis-server", "`path` of the Redis binary")
	flags.StringVar(&o.Loads, "loads", "", "`regexp` for the loads, such as ^expiring$ or 3x16")
	flags.StringVar(&o.Dir, "dir", ".", "`directory` on the disk to measure")
	flags.DurationVar(&o.Duration, "duration", 2*time.Minute, "time for each load")
	flags.DurationVar(&o.Interval, "interval", 10*time.Second, "time between reports")
	flags.IntVar(&o.Rounds, "rounds", 1, "repetitions")
	err := flags.Parse(args)
	if err != nil {
		return 2
	}
	if flags.NArg() > 0 {
		_, _ = fmt.Fprintf(stderr, "steady: unexpected argument %q\n", flags.Arg(0))
		return 2
	}
	o.Servers = strings.Split(*servers, ",")
	err = steady.Run(ctx, o, stdout, stderr)
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "steady:", err)
		return 1
	}
	return 0
}
