// Command scale measures how throughput grows with the number of nodes. It needs Linux and root. `make bench-scale`
// runs it, and package bench/internal/scale explains the method and the columns.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/bench/internal/scale"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("scale", flag.ContinueOnError)
	flags.SetOutput(stderr)
	o := scale.Options{Sizes: []int{3, 6, 9}, CPUs: runtime.NumCPU()}
	flags.Func("nodes", "`list` of cluster sizes; the first is the baseline (default 3,6,9)", func(text string) error {
		o.Sizes = nil
		for word := range strings.SplitSeq(text, ",") {
			size, err := strconv.Atoi(word)
			if err != nil {
				return err
			}
			o.Sizes = append(o.Sizes, size)
		}
		return nil
	})
	flags.StringVar(&o.Binary, "katakv", "bin/katakv", "`path` of the KataKV binary")
	flags.StringVar(&o.Dir, "dir", ".", "`directory` for the nodes' data")
	flags.StringVar(&o.Rows, "rows", "", "`regexp` for the workloads, such as 'GET.*plain'")
	flags.Float64Var(&o.Quota, "quota", 0, "`CPUs` for each node (default: half of the machine for the most nodes)")
	flags.IntVar(&o.ClientsPerNode, "clients", 16, "clients for each node")
	flags.IntVar(&o.Pipeline, "pipeline", 16, "commands in a pipeline")
	flags.DurationVar(&o.Duration, "duration", 3*time.Second, "measured time for each workload, size and round")
	flags.IntVar(&o.Rounds, "rounds", 3, "repetitions")
	err := flags.Parse(args)
	if err != nil {
		return 2
	}
	if flags.NArg() > 0 {
		_, _ = fmt.Fprintf(stderr, "scale: unexpected argument %q\n", flags.Arg(0))
		return 2
	}
	err = scale.Run(ctx, o, stdout, stderr)
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "scale:", err)
		return 1
	}
	return 0
}
