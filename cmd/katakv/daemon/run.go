package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/metrics"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/lualib"
)

// Config describes the node to run.
type Config struct {
	config.Config
	Version string
	// NewCluster is the cluster that the node forms, alone or with its peers; nil if it forms none.
	NewCluster *bootstrap.Options
	// Answering, unless nil, is called when the Redis port begins to answer, also with LOADING. It may be called twice.
	Answering func()
	// AsValkey is set if the program was started as valkey-server.
	AsValkey bool

	embedded    bool   // the process belongs to another program: see RunEmbedded
	reportReady func() // to systemd
	startup     membership.Startup
}

// reportStopping notifies systemd, unless its service is another program.
func (c *Config) reportStopping(logger *slog.Logger) {
	if !c.embedded {
		notify(notifyStopping, logger)
	}
}

func (c *Config) reportAnswering() {
	if c.Answering != nil {
		c.Answering()
	}
}

// minDrainDelay is the least time that load balancers get to notice that a node is drained. Unlike a stopped node it
// still accepts connections, so clients that are dismissed too early would be sent back to it.
const minDrainDelay = 2 * time.Second

// Run is the main function of `katakv serve` and `katakv redis-server`: it opens the ports and runs a node until ctx
// ends or the node fails. For redis-server, it first loads Redis's data files. A requested stop during that load is not
// an error.
func Run(ctx context.Context, cfg *Config, out *Output) error {
	// After a failure of the engine, goroutines still run. Raising the log level keeps their routine messages from
	// appearing after the caller's final error message.
	defer func() { out.level.Set(max(out.level.Level(), slog.LevelWarn)) }()
	limitHeap(cfg.Memory())
	lualib.LimitCaches(cfg.Memory().CompiledScriptBytes)
	running, stopped := context.WithCancel(context.WithoutCancel(ctx)) // certificates reload during shutdown too
	defer stopped()
	cfg.reportReady = extendStart(running, extendInterval, out.Logger)
	ports, err := listen(cfg)
	if err != nil {
		return err
	}
	defer ports.close()
	defer cfg.startup.Close()
	if err := ports.secure(running, cfg, out.Logger); err != nil {
		return err
	}
	if ports.keeper != nil {
		ports.keeper.explainStartup(ports.plain, cfg.Formation.Peers)
		defer ports.keeper.endStartup()
	}
	if cfg.Redis == nil {
		if err := dropPrivileges(cfg, out.Logger); err != nil {
			return err
		}
		if err = applyRecovery(cfg.Data, out.Logger); err == nil {
			err = meetPeers(ctx, cfg, ports, membership.Volume{}, out.Logger)
		}
		if ctx.Err() != nil {
			return nil
		} else if err == nil {
			err = serve(ctx, cfg, ports, native{cfg, out.Logger}, out)
		}
		return adviseSingleNode(err, cfg, func() string { return "" })
	}
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	redis, err := newRedisServer(cfg, shutdown, out.Logger)
	if err != nil {
		return err
	}
	defer redis.writePIDFile()()
	redis.offerContact(running, ports)
	if err = redis.prepareData(ctx, ports); ctx.Err() != nil {
		return nil
	} else if err == nil {
		err = serve(ctx, cfg, ports, redis, out)
	}
	return adviseSingleNode(err, cfg, func() string { return redis.snapshotChoice(ctx) })
}

// serve opens the node, builds the Redis, Sentinel and HTTP servers on the open ports, and runs them until ctx ends or
// the node fails. The servers start only when the node has the current users and settings, so that clients do not meet
// outdated ones. serve then shuts everything down, and returns the error with which the process exits.
func serve(ctx context.Context, cfg *Config, ports *openPorts, mode mode, out *Output) error {
	memory, logger := cfg.Memory(), out.Logger
	passwords, err := readPasswordFiles(cfg, logger)
	if err != nil {
		return err
	}
	n, err := openRestored(cfg, ports, logger)
	if err != nil {
		return err
	}
	var httpServer *admin.Server
	var open, maxOpen atomic.Int64 // connections of the client ports, which share the limit on open files
	announcer := newAnnouncer(n, ports)
	common := newServices(n, &memory)
	defer common.watches.Stop()
	clients := server.NewClients(n.Activity, common.pauses)
	pushes := pubsub.NewBudget(memory.PushBytes, n.Memory, logger)
	redis := func(l net.Listener, routing router.Mode, kind discovery.Port, backend server.Backend) *server.Server {
		port := server.Config{
			Listener: l, Mode: routing, Backend: backend, Logger: logger, Version: cfg.Version,
			Open: &open, MaxOpen: &maxOpen, Activity: n.Activity, ResidentBytes: residentBytes, LogLevel: &out.level,
			Protected: cfg.Protected(), TLS: ports.outgoing, Announce: announcer.encoderFor(kind), Pins: n.Pins,
			LimitedBytes: n.SharedBytes, Snapshot: mode.rdbWriter(n).temporary, KillScripts: n.Supervisor.Kill,
			ServeHTTP: func(conn net.Conn) { httpServer.ServeTunnel(conn) }, Refusals: n.Refusals, Spool: n.Spool,
			AwaitSync: n.AwaitSync, SyncMode: func() string { return string(n.SyncStatus().Mode) }, Clients: clients,
			DropIndexes: n.Search.DropAll, SlotsLostFor: n.SlotsLostFor, Reclaim: func() { httpServer.Reclaim() },
			Confirm: n.Confirm, FlushPeerScripts: n.FlushPeerScripts, FindPeerScript: n.FindPeerScript,
			Memory: n.Memory, MaxCommandBytes: memory.CommandBytes, MaxListedBytes: memory.ListedBytes, Pushes: pushes,
			Search: common.search, Watches: common.watches,
		}
		mode.adjustPort(&port)
		return server.New(port)
	}
	shared := redisBackend{n, n.Changes, n.PubSub, n.Invalidations}
	clusterServer := redis(ports.cluster, router.Redirect, discovery.Cluster, shared)
	plainServer := redis(ports.plainClients(), router.Forward, discovery.Plain, ports.plainBackend(shared))
	n.Changes.EnforceUsersWith(clusterServer.EnforceUsers, plainServer.EnforceUsers)
	handOffWhenDrained(n, cfg, clusterServer, plainServer)
	sentinelServer := newSentinel(cfg, ports, n, plainServer, out)
	b := &backend{
		Node: n, Changer: n.Changes, Service: n.Backups, Standby: n.Standby, config: cfg, advertised: ports.advertised,
		pauses: common.pauses, series: metrics.Source{
			Node: n, Log: out.Stderr, MemoryBytes: cfg.MemoryBytes,
			Redis: map[string]*server.Server{"cluster": clusterServer, "plain": plainServer},
		},
	}
	kv := common.newKV(n, &memory)
	httpServer = admin.New(admin.Config{
		Listener: ports.http, Backend: b, KV: kv, Doze: n.Doze, Vitals: b.vitalsReader(),
		Logger: logger, Protected: cfg.Protected(), Announce: announcer.encoderFor(discovery.HTTP),
		Exposed: cfg.Exposed(), Renames: mode.renames(), Refusals: n.Refusals,
		Peers: n.Activity, Pins: n.Pins, RedisServer: cfg.Redis != nil, KeptData: cfg.keptData,
		Shared: admin.SharedConnections{Open: &open, Limit: &maxOpen, Memory: &n.Memory.Connections},
	})

	if err = startNode(ctx, n, cfg, mode, logger, plainServer, clusterServer); err != nil || ctx.Err() != nil {
		ports.closeClientPorts()
		return stopNode(n, err, n.Stop)
	}
	mode.beginServing(ctx, n)
	startAll(cfg, clusterServer, plainServer, sentinelServer, httpServer)
	stopAdmitting := ports.admitClients(n, plainServer, logger, func() {
		mode.announce(out.Stdout, n, ports)
		cfg.reportAnswering() // the process that launched a daemon may exit now
		cfg.reportReady()
	})
	manageMemory(ctx, n, cfg)
	var group sync.WaitGroup
	serving, stopTasks := context.WithCancel(ctx)
	passwords.start(serving, &group, n, logger)

	failure := awaitStop(ctx, n, plainServer, cfg, logger)
	stopTasks()
	stopAdmitting()
	common.watches.Stop()
	n.Supervisor.BeginShutdown()
	return shutDown(n, cfg, mode, failure, logger, servers{
		writers: []stopper{clusterServer, plainServer, kv}, sentinel: sentinelServer, http: httpServer, tasks: &group,
	})
}

// handOffWhenDrained moves the clients that no redirect reaches to other nodes, once the node is drained.
func handOffWhenDrained(n *node.Node, cfg *Config, cluster, plain *server.Server) {
	n.Steering.HandOffWhenDrained(max(cfg.ShutdownDelay, minDrainDelay), func() {
		cluster.MoveShardSubscribers()
		plain.Dismiss()
	})
}

// awaitStop blocks until ctx ends or the node fails, and notifies systemd. For a requested stop, it also moves clients
// to other nodes and waits until the node may stop: see leave. It returns the node's failure, or nil.
func awaitStop(ctx context.Context, n *node.Node, plainServer *server.Server, cfg *Config, logger *slog.Logger) error {
	select {
	case <-ctx.Done():
		logger.Info("stopping")
		cfg.reportStopping(logger)
		return leave(n, plainServer, cfg, logger)
	case err := <-n.Failed():
		cfg.reportStopping(logger)
		return err
	}
}

// startNode starts the node, and waits until it and its Redis ports have the current users, settings and pause.
func startNode(
	ctx context.Context, n *node.Node, cfg *Config, mode mode, logger *slog.Logger, ports ...*server.Server,
) error {
	if !disk.SyncsDirectories(cfg.Data) {
		logger.Warn("this file system cannot sync directories, so a power failure may lose data: use a local disk",
			"data", cfg.Data)
	}
	mode.answerPeers(n)
	cfg.startup.Close()
	if !cfg.Single {
		wasMember := n.Topology().Map != nil
		n.Start()
		n.Changes.CatchUp(ctx)
		if password := newClusterPassword(cfg, logger); password != nil && wasMember {
			if err := password.apply(ctx, n, false, n.Failed()); err != nil {
				return err
			}
		}
	} else if err := (&singleStart{node: n, cfg: cfg, mode: mode, logger: logger}).run(ctx); err != nil {
		return err
	}
	for _, port := range ports {
		if err := mode.configurePort(port); err != nil {
			return fmt.Errorf("apply the configuration: %w", err)
		}
	}
	adoptPause(ctx, n, ports[0])
	return recordStart(n, cfg.Data, logger)
}

// joinPoll is how soon a node notices that it has joined a cluster.
const joinPoll = 10 * time.Millisecond

// adoptPause applies the cluster's CLIENT PAUSE to a member before its ports open, and to a new node after its join.
func adoptPause(ctx context.Context, n *node.Node, port *server.Server) {
	isMember := func() bool { return n.Topology().Map != nil }
	if isMember() {
		port.AdoptPause()
		return
	}
	go func() {
		joined := clock.Poll(ctx, joinPoll, isMember)
		if joined {
			port.AdoptPause()
		}
	}()
}

// startAll starts the servers of the client ports. The cluster and HTTP ports may be closed under `katakv
// redis-server`. The HTTP server starts anyway, because it tracks problems for the requests through other ports.
func startAll(cfg *Config, cluster, plain, sentinel, http interface{ Start() }) {
	if cfg.Listen.Cluster != "" {
		cluster.Start()
	}
	plain.Start()
	sentinel.Start()
	http.Start()
}

// primaryAccess reads the password and the CA certificates with which a standby cluster connects to its primary. Both
// are optional.
func primaryAccess(cfg *Config) (access link.Access, err error) {
	if cfg.FollowPasswordFile != "" {
		if access.Password, err = tlsconfig.ReadPassword("follow-password-file", cfg.FollowPasswordFile); err != nil {
			return access, err
		}
	}
	if cfg.FollowCA != "" {
		access.TLS, err = tlsconfig.ReadClientConfig(tlsconfig.Files{CA: cfg.FollowCA}, "follow-")
	}
	return access, err
}

// openNode translates the settings into a node.Config, and opens the node on its data directory. It does not start the
// node. A node that forms a cluster alone gets no Formation, because singleStart creates that cluster before the
// ports start.
func openNode(cfg *Config, ports *openPorts, logger *slog.Logger) (*node.Node, error) {
	follow, err := primaryAccess(cfg)
	if err != nil {
		return nil, err
	}
	memory := cfg.Memory()
	formation := cfg.NewCluster
	if cfg.FormsAlone() {
		formation = nil // see singleStart
	}
	n, err := node.Open(node.Config{
		Dir: cfg.Data, Cores: cfg.Cores, Listener: ports.peer, Dial: ports.dial, Advertised: ports.advertised,
		Sentinel: ports.advertisedSentinel, Zone: cfg.Zone, Join: cfg.JoinPeers(),
		TickInterval: cfg.TickInterval, RequestTimeout: cfg.RequestTimeout,
		Account: memory.Account, HeldBytes: memory.HeldBytes,
		CacheBytes: memory.CacheBytes, MemTableBytes: memory.MemTableBytes,
		WindowBytes: memory.WindowBytes, SnapshotBytesPerSecond: int(cfg.CopyBytesPerSecond),
		CapacityBytes: cfg.CapacityBytes,
		MachineBytes:  cfg.MachineBytes, ArchiveKeyFile: cfg.ArchiveKeyFile, CertificateExpiry: ports.certificateExpiry,
		Formation: formation, Follow: follow, Logger: logger, Version: cfg.Version, MemoryBytes: memory.SearchBytes,
		ScriptMemory: memory.Script, ScriptCacheBytes: memory.ScriptSourceBytes,
		Sync: cfg.Sync, StandsAlone: cfg.StandsAlone(), Guard: ports.guard,
	})
	ports.guard.node.Store(n)
	return n, err
}
