package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/internal/base/logqueue"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// newServeCommand builds 'katakv serve', with one flag for each node setting. The command first raises the kernel's
// timer slack to save CPU time, which may execute the program again. Its output goes through queues, so that a stalled
// reader cannot block the node.
func newServeCommand() *cobra.Command {
	values := config.NewValues()
	var file string
	var stopOnEOF bool
	var watchdogFD uint
	cmd := &cobra.Command{
		Use:   "serve {--single | --data DIR}",
		Short: "Run one node",
		Long: `Run one node of a cluster. A node with an empty data directory becomes a member in one of four ways:

  --single   it forms a cluster of one node, unless --peers or --join is given
  --peers    it forms a cluster with the listed nodes, or joins theirs if they have one
  --join     it joins an existing cluster
  otherwise  it waits for 'katakv cluster create'

With --single, Redis clients use port 6379, and the data is in ./katakv-single by default.

$KATAKV_PASSWORD or --password-file sets the password, without which remote clients are refused. A node also needs it to
join a cluster that has a password, unless the nodes have a cluster secret or certificates.

Each setting is a flag, an environment variable (--peer-listen is KATAKV_PEER_LISTEN) or a key in the YAML file named
by --config ("peer-listen: 127.0.0.1:7100"), in that order of precedence.

On SIGTERM or Ctrl-C the node fails /readyz, keeps serving for --shutdown-delay, closes connections between commands,
hands leadership to other nodes, and stops. A second signal stops it at once, except that a Kubernetes pod with
--shutdown-quorum-wait ignores a second SIGTERM.`,
		Example: `  katakv serve --single
  katakv serve --data /var/lib/katakv
  katakv serve --data /var/lib/katakv --join 10.0.0.1:7100,10.0.0.2:7100
  katakv serve --data n2 --peer-listen 127.0.0.1:7101 --cluster-listen 127.0.0.1:7201 \
    --plain-listen 127.0.0.1:7301 --http-listen 127.0.0.1:7401`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			daemon.RelaxTimers()
			if file == "" {
				file = os.Getenv(config.EnvName(configVariable))
			}
			cfg, err := values.Load(file, os.LookupEnv)
			if err == nil {
				err = errors.Join(cfg.ReadPasswordFile(), cfg.ReadSecretFile())
			}
			if err != nil {
				return &settingsError{err}
			}
			cfg.InRedisImage = config.IsRedisImage(os.LookupEnv)
			ctx := cmd.Context()
			if stopOnEOF {
				ctx = untilEOF(ctx, cmd.InOrStdin())
			}
			out := daemon.NewOutput(cmd.OutOrStdout(), cmd.ErrOrStderr(), &cfg, watchdogFD)
			cmd.SetOut(out.Stdout)
			cmd.SetErr(out.Stderr)
			return runNode(ctx, &daemon.Config{Config: cfg}, out)
		},
	}
	for _, v := range values.All() {
		flag := cmd.Flags().VarPF(v, v.Name(), "", v.Usage())
		if v.IsBoolFlag() {
			flag.NoOptDefVal = "true"
		}
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&file, "config", "", "YAML file with settings [$KATAKV_CONFIG]")
	cmd.Flags().BoolVar(&stopOnEOF, "stop-on-stdin-eof", false, "stop when standard input ends")
	_ = cmd.Flags().MarkHidden("stop-on-stdin-eof") // cannot fail: the flag exists
	cmd.Flags().UintVar(&watchdogFD, "watchdog-fd", 0, "descriptor that gets the deadlines of sentinel-watchdog")
	_ = cmd.Flags().MarkHidden("watchdog-fd")
	return cmd
}

// runNode runs a node until ctx ends, for serve and redis-server. First it completes the configuration: it sizes the
// memory for this machine or container, and prepares the cluster that a new node forms. It also logs warnings about the
// memory and about misspelled variables.
func runNode(ctx context.Context, cfg *daemon.Config, out *daemon.Output) (err error) {
	fitMemory(&cfg.Config, out.Logger)
	for _, s := range strays() {
		out.Logger.Warn(describeStray(s))
	}
	if cfg.NewCluster, err = formation(&cfg.Config); err != nil {
		return &settingsError{err}
	}
	cfg.Version = versionString()
	// While the node runs, a panic in one request is logged and does not end the process.
	defer panics.Contain(out.Logger)()
	return daemon.Run(ctx, cfg, out)
}

// untilEOF returns a context that also ends at the end of r. If r is a pipe from the parent process, that is when the
// parent dies.
func untilEOF(ctx context.Context, r io.Reader) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, r)
	}()
	return ctx
}

// flushOutput writes what is left in the queues of a command that has run a node.
func flushOutput(cmd *cobra.Command) {
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if queue, ok := w.(*logqueue.Writer); ok {
			queue.Flush()
		}
	}
}

// fitMemory sizes the node for its machine or container, and warns if it may not fit.
func fitMemory(cfg *config.Config, logger *slog.Logger) {
	capacity := config.FindCapacity(os.DirFS("/"), os.Getenv(config.EnvName(localNodesVariable)))
	if os.Getenv("GOMEMLIMIT") != "" {
		capacity.GoLimitBytes = debug.SetMemoryLimit(-1) // only reads it
	}
	cfg.FitMemory(capacity, datadir.AutoMemory(cfg.Data))
	problems := []string{cfg.MemoryProblem(capacity.ContainerBytes), cfg.GoLimitProblem(capacity.GoLimitBytes)}
	if size, ok := disk.TmpfsSize(cfg.Data); ok {
		problems = append(problems, cfg.TmpfsProblem(capacity.ContainerBytes, size))
	}
	for _, problem := range problems {
		if problem != "" {
			logger.Warn(problem)
		}
	}
}
