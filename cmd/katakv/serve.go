package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/secure"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/datadir"
)

func newServeCommand() *cobra.Command {
	values := config.NewValues()
	var file string
	var stopOnEOF bool
	var watchdogFD uint
	cmd := &cobra.Command{
		Use:   "serve --data DIR",
		Short: "Run one node",
		Long: `Run one node of a cluster. A node with an empty data directory becomes a member in one of three ways:

  --peers    it forms a cluster with the listed nodes, or joins theirs if they have one
  --join     it joins an existing cluster
  neither    it waits for 'katakv cluster create'

Each setting is a flag, an environment variable (--peer-listen is KATAKV_PEER_LISTEN) or a key in the YAML file named
by --config ("peer-listen: 127.0.0.1:7100"), in that order of precedence.

On SIGTERM or Ctrl-C the node fails /readyz, keeps serving for --shutdown-delay, closes connections between commands,
hands leadership to other nodes, and stops. A second signal stops it at once.`,
		Example: `  katakv serve --data /var/lib/katakv
  katakv serve --data /var/lib/katakv --join 10.0.0.1:7100,10.0.0.2:7100
  katakv serve --data n2 --peer-listen 127.0.0.1:7101 --cluster-listen 127.0.0.1:7201 \
    --plain-listen 127.0.0.1:7301 --http-listen 127.0.0.1:7401`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if file == "" {
				file = os.Getenv(config.EnvName(configVariable))
			}
			cfg, err := values.Load(file, os.LookupEnv)
			if err != nil {
				return &settingsError{err}
			}
			room := config.FindRoom(os.DirFS("/"), os.Getenv(config.EnvName(localNodesVariable)))
			cfg.FitMemory(room, datadir.Sized(cfg.Data))
			relaxTimers()
			ctx := cmd.Context()
			if stopOnEOF {
				ctx = untilEOF(ctx, cmd.InOrStdin())
			}
			out := newNodeOutput(cmd, &cfg, watchdogFD)
			if problem := cfg.MemoryProblem(room.ContainerBytes); problem != "" {
				out.logger.Warn(problem)
			}
			for _, s := range strays() {
				out.logger.Warn(describeStray(s))
			}
			defer panics.Contain(out.logger)()
			return serve(ctx, &cfg, out)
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

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, cfg *config.Config, out *nodeOutput) error {
	memory, logger := cfg.Memory(), out.logger
	limitHeap(memory.GoLimitBytes)
	password, err := readNewPassword("reset-password-file", cfg.ResetPasswordFile)
	if err != nil {
		return err
	}
	ports, err := listen(cfg)
	if err != nil {
		return err
	}
	dial, err := ports.secure(ctx, cfg, logger)
	if err != nil {
		ports.close()
		return err
	}
	n, err := openNode(cfg, ports, dial, logger)
	if err != nil {
		ports.closeClientPorts()
		return err
	}
	b := &backend{Node: n, config: cfg, advertised: ports.advertised, output: out}
	var open atomic.Int64 // connections of both Redis ports, which share the limit on open files
	announcer := newAnnouncer(n, ports)
	redis := func(l net.Listener, mode router.Mode, kind discovery.Port, backend server.Backend) *server.Server {
		return server.New(server.Config{
			Listener: l, Mode: mode, Backend: backend, Logger: logger, Version: versionString(),
			MaxInputBytes: memory.InputBytes, Open: &open, Activity: n.Activity(), ResidentBytes: residentBytes,
			LogLevel: &out.level, Protected: cfg.Protected(), TLS: ports.outgoing, Announce: announcer.of(kind),
		})
	}
	clusterServer := redis(ports.cluster, router.Redirect, discovery.Cluster, redisBackend{n})
	plainServer := redis(ports.plain, router.Forward, discovery.Plain, plainBackend{redisBackend{n}})
	n.EnforceUsersWith(clusterServer.EnforceUsers, plainServer.EnforceUsers)
	n.HandOffWhenDrained(max(cfg.ShutdownDelay, minDrainDelay), plainServer.Dismiss)
	sentinelServer := newSentinel(cfg, ports, n, plainServer, out)
	b.redis = map[string]*server.Server{"cluster": clusterServer, "plain": plainServer}
	kv := httpapi.New(httpapi.Config{
		Backend: n, MaxMemoryBytes: memory.InputBytes, FollowAge: n.FollowAge, Activity: n.Activity(),
	})
	httpServer := admin.New(admin.Config{
		Listener: ports.http, Backend: b, KV: kv, Vitals: b.vitalsReader(),
		Logger: logger, Protected: cfg.Protected(), Announce: announcer.of(discovery.HTTP),
	})

	startServing(ctx, n, clusterServer, plainServer, sentinelServer, httpServer)
	announce(out.stdout, n, ports, cfg)
	notify(notifyReady, logger)
	var group sync.WaitGroup
	if password != "" {
		resetting, done := context.WithCancel(ctx)
		defer done()
		group.Go(func() { resetPassword(resetting, n, password, logger) })
	}

	select {
	case <-ctx.Done():
		logger.Info("stopping")
		notify(notifyStopping, logger)
		err = leave(n, plainServer, cfg.ShutdownDelay)
	case err = <-n.Failed():
		err = giveUp(n, err)
		notify(notifyStopping, logger)
	}
	// First the client ports answer their running requests and close. Then the node hands its leadership over, so that
	// clients of other nodes are not disturbed. The HTTP port stops last, to report the node's health until then.
	group.Go(clusterServer.Stop)
	group.Go(plainServer.Stop)
	group.Go(kv.Stop)
	group.Wait()
	sentinelServer.Stop()
	n.Stop()
	httpServer.Stop()
	logger.Info("stopped")
	return err
}

// startServing starts the node, and then its client ports once it has the current users and settings.
func startServing(ctx context.Context, n *node.Node, ports ...interface{ Start() }) {
	n.Start()
	n.CatchUp(ctx)
	for _, port := range ports {
		port.Start()
	}
}

// giveUp stops the replicas of a node that cannot continue, and returns the error with which the process exits.
func giveUp(n *node.Node, reason error) error {
	n.GiveUp()
	if _, planned := errors.AsType[*node.RemovedError](reason); planned {
		return nil // success: the service manager must not start the node again
	}
	return fmt.Errorf("the node stopped: %w", reason)
}

// openNode opens the node for the settings and the open ports.
func openNode(
	cfg *config.Config, ports *openPorts, dial transport.DialFunc, logger *slog.Logger,
) (n *node.Node, err error) {
	nodeConfig := nodeConfig(cfg, ports, dial, logger)
	if nodeConfig.Formation, err = formation(cfg); err != nil {
		_ = ports.peer.Close() // no connection was accepted yet
		return nil, &settingsError{err}
	}
	if nodeConfig.Follow, err = followAccess(cfg); err != nil {
		_ = ports.peer.Close() // no connection was accepted yet
		return nil, err
	}
	return node.Open(nodeConfig)
}

// followAccess reads how to sign in to a cluster that this one follows.
func followAccess(cfg *config.Config) (access node.FollowAccess, err error) {
	if cfg.FollowPasswordFile != "" {
		if access.Password, err = readPassword("follow-password-file", cfg.FollowPasswordFile); err != nil {
			return access, err
		}
	}
	if cfg.FollowCA != "" {
		access.TLS, err = readTLS(secure.Files{CA: cfg.FollowCA}, "follow-")
	}
	return access, err
}

// nodeConfig returns the configuration of the node for the settings and the open ports.
func nodeConfig(cfg *config.Config, ports *openPorts, dial transport.DialFunc, logger *slog.Logger) node.Config {
	memory := cfg.Memory()
	return node.Config{
		Dir: cfg.Data, Cores: cfg.Cores, Listener: ports.peer, Dial: dial, Advertised: ports.advertised,
		Sentinel: ports.advertisedSentinel, Zone: cfg.Zone, Join: cfg.JoinPeers(),
		TickInterval: cfg.TickInterval, RequestTimeout: cfg.RequestTimeout,
		InflightBytes: memory.InflightBytes, CacheBytes: memory.CacheBytes, MemTableBytes: memory.MemTableBytes,
		WindowBytes: memory.WindowBytes, SnapshotBytesPerSecond: int(cfg.CopyBytesPerSecond),
		MachineBytes: cfg.MachineBytes, ArchiveKeyFile: cfg.ArchiveKeyFile, CertificateExpiry: ports.certificateExpiry,
		Logger: logger, Version: versionString(),
	}
}

// announce writes the addresses of the node, and what it waits for.
func announce(w io.Writer, n *node.Node, ports *openPorts, cfg *config.Config) {
	a := ports.advertised
	where := fmt.Sprintf("peer %s, cluster %s, plain %s, http %s", a.Peer, a.Cluster, a.Plain, a.HTTP)
	if ports.sentinel != nil {
		where += ", sentinel " + ports.advertisedSentinel
	}
	if t := n.Topology(); t.Map != nil {
		_, _ = fmt.Fprintf(w, "katakv: node %v of cluster %v listens: %s; waiting for leaders\n",
			t.Self, t.Map.Cluster, where)
		return
	}
	if peers := cfg.Formation.Peers; peers != "" {
		_, _ = fmt.Fprintf(w, "katakv: listens: %s; forming or joining the cluster of %s\n", where, peers)
		return
	}
	if cfg.Join != "" {
		_, _ = fmt.Fprintf(w, "katakv: listens: %s; joining the cluster of %s\n", where, cfg.Join)
		return
	}
	_, _ = fmt.Fprintf(w, "katakv: listens: %s; in no cluster yet: run "+
		"katakv cluster create --peers %s[,...], or start it again with --join HOST:PORT, "+
		"the peer address of a member\n", where, a.Peer)
}
