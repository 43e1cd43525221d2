package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/startupserver"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/datadir"
)

// redisServer is the [mode] of `katakv redis-server`.
type redisServer struct {
	cfg    *Config
	logger *slog.Logger
	// users are read before privileges are dropped, since only root may be able to read the ACL file.
	users      []*access.User
	directives server.Directives
	// dataPath is for messages: cfg.Data may become "." when privileges are dropped.
	dataPath string
	// maxClients is zero for the default.
	maxClients int

	shutdown *shutdownRequests
	found    foundFiles
	saver    *bgsave.Saver
	members  savingMembers
	host     *snapshotHost
}

// newRedisServer prepares the mode of `katakv redis-server`: it reads the configured users, and converts Redis's
// directives into options for the Redis ports. It logs the directives that are ignored or take effect differently than
// in Redis. The SHUTDOWN command calls shutdown.
func newRedisServer(cfg *Config, shutdown func(), logger *slog.Logger) (*redisServer, error) {
	redis := cfg.Redis
	users, err := redis.Accounts.Users()
	if err != nil {
		return nil, err
	}
	r := &redisServer{cfg: cfg, logger: logger, users: users, dataPath: cfg.Data}
	r.shutdown = &shutdownRequests{stop: shutdown, how: redis.OnSignal}
	r.maxClients = min(redis.MaxClients, server.MostConnections())
	r.saver = bgsave.New(bgsave.Schedule{Points: redis.SavePoints, AppendOnly: redis.AppendOnly}, logger)
	r.directives = server.Directives{
		Renames: &redis.Renames, Databases: redis.Databases,
		MaxBulkBytes: redis.MaxBulkBytes, DebugCommand: redis.DebugCommand, AllChannels: redis.Accounts.AllChannels,
		Shutdown: r.shutdown.add, Reported: redis.Reported(),
		Savers: bgsave.NewCluster(r.saver, &r.members),
	}
	r.directives.ProtectedMode.Store(redis.ProtectedMode)
	r.saver.Compress.Store(redis.RDBCompression)
	if redis.Accounts.File != "" {
		file := &recordedACLFile{Accounts: &redis.Accounts, cfg: cfg}
		r.directives.ACLFile, r.directives.ACLLoaded = file, file.loaded
	}
	if len(redis.Ignored) > 0 {
		logger.Info("these directives do not apply to KataKV, and are ignored",
			"directives", strings.Join(redis.Ignored, " "))
	}
	for _, warning := range redis.Warnings {
		logger.Warn(warning)
	}
	if r.maxClients < redis.MaxClients {
		logger.Warn("maxclients is limited by the number of open files: raise it with ulimit -n",
			"maxclients", r.maxClients)
	}
	if redis.Accounts.Password != "" && !r.needsPassword() {
		logger.Warn("requirepass has no effect, because a user line defines the default user without a password")
	}
	r.warnOfOtherServer()
	return r, nil
}

// warnOfOtherServer says how a new dbfilename was understood, and how to correct that.
func (r *redisServer) warnOfOtherServer() {
	owner, variable := r.cfg.DataOwner, config.EnvName("data")
	switch {
	case owner.Renamed != "":
		r.logger.Warn("dbfilename has changed, and the server keeps its data. If this is a second server instead, "+
			"stop it now, and give it a directory of its own in "+variable,
			"previous", owner.Renamed, "data", r.dataPath)
	case owner.Neighbor != "":
		r.logger.Warn("a server with another dbfilename and port has its data in this dir, so this one gets a new "+
			"directory. If it is the same server, set "+variable+" to its subdirectory katakv",
			"other", owner.Neighbor, "data", r.dataPath)
	}
}

// adjustPort applies the directives to a Redis port.
func (r *redisServer) adjustPort(port *server.Config) {
	port.Directives, port.MaxConnections = &r.directives, r.maxClients
	if port.Mode == router.Forward {
		port.Protected = false // on the plain port, only protected-mode decides
	}
}

func (r *redisServer) renames() *access.Renames { return r.directives.Renames }

func (r *redisServer) needsPassword() bool {
	return !slices.ContainsFunc(r.users,
		func(u *access.User) bool { return u.Name() == katakv.DefaultUser && u.NeedsNoPassword() })
}

// prepareData drops root's privileges, and loads Redis's RDB or AOF files into the data directory if they are new.
// During the load, a temporary server answers LOADING on the plain port. It returns ctx's error if the node was asked
// to stop.
func (r *redisServer) prepareData(ctx context.Context, ports *openPorts) error {
	// Redis's files are opened before the drop, because only root may be able to read them.
	data, err := openRedisData(r.cfg.Redis.Files(), r.dataPath)
	if err != nil {
		return err
	}
	defer data.close()
	if err := dropPrivileges(r.cfg, r.logger); err != nil {
		return err
	}
	if err := applyRecovery(r.cfg.Data, r.logger); err != nil {
		return err
	}
	r.warnOfUnreadableFiles()
	adoption := &adoption{redisData: data, ports: ports}
	adoption.answerLoading = func(ctx context.Context) {
		notify(notifyStarting, r.logger)
		if ports.keeper != nil { // the port refuses clients instead
			return
		}
		startupserver.Serve(ctx, startupserver.Config{
			Listener: ports.plain.share(), Logger: r.logger, Users: r.users, ProtectedMode: r.cfg.Redis.ProtectedMode,
			Renames:        r.directives.Renames,
			MaxConnections: cmp.Or(r.maxClients, min(server.MostConnections(), server.DefaultMaxConnections)),
		})
	}
	r.found, err = adoption.run(ctx, r.cfg, r.logger)
	lostRace := errors.Is(err, datadir.ErrInUse) && r.cfg.YieldData()
	if lostRace {
		r.logger.Warn("another new server has taken the usual data directory, so this one gets its own",
			"data", r.cfg.Data)
		r.dataPath, data.dataPath = r.cfg.Data, r.cfg.Data
		r.found, err = adoption.run(ctx, r.cfg, r.logger)
	}
	return err
}

// snapshotChoice returns the advice for loading Redis's files in place of data that is refused, or "" if there are
// none.
func (r *redisServer) snapshotChoice(ctx context.Context) string {
	data, err := openRedisData(r.cfg.Redis.Files(), r.dataPath)
	if err != nil {
		return ""
	}
	defer data.close()
	facts, err := data.gather(ctx, r.cfg, slog.New(slog.DiscardHandler))
	if err != nil || len(facts.files()) == 0 {
		return ""
	}
	return fmt.Sprintf("to set this data aside and load %s, without later writes, set %s",
		describeFiles(facts.files()), assignment(facts.replace()))
}

// warnOfUnreadableFiles warns about the ACL and TLS files that became unreadable when the server dropped root's
// privileges. They were read at startup, but ACL LOAD and the reload of certificates would fail.
func (r *redisServer) warnOfUnreadableFiles() {
	paths := []string{r.cfg.Redis.Accounts.File}
	if t := &r.cfg.Redis.TLS; t.Port != 0 {
		paths = append(paths, t.CertFile, t.KeyFile, t.CAFile)
	}
	for _, path := range paths {
		if path != "" && errors.Is(unix.Access(path, unix.R_OK), fs.ErrPermission) {
			r.logger.Warn(fmt.Sprintf("%s can be reloaded only by a restart: run 'chown %d %[1]s'", path, os.Getuid()))
		}
	}
}

// configure applies Redis's configuration to a cluster of one node at each start: users, size limits and CONFIG
// parameters. The configuration is the source of truth, so it replaces what an earlier configuration or a client has
// stored.
func (r *redisServer) configure(ctx context.Context, n *node.Node) error {
	err := r.configureUsers(ctx, n)
	if err != nil {
		return fmt.Errorf("set the users: %w", err)
	}
	if d := n.Topology().Map.Settings.SearchDefaultDialect; d > 1 && !r.cfg.Redis.Given("search-default-dialect") {
		r.logger.Warn(fmt.Sprintf("the default search dialect returns to 1: if queries depend on it, as after a "+
			"restore, add 'search-default-dialect %v' to the configuration", d))
	}
	awaitUpgrade(ctx, n)
	if err := applyMaxMemory(ctx, n, r.cfg.Data, r.cfg.Redis.MaxMemory, r.logger); err != nil {
		return err
	}
	var steps []placement.Change
	for _, directive := range r.cfg.Redis.ClusterDirectives(n.Topology().Map) {
		steps = append(steps, directive.Change)
	}
	if err := n.Changes.Change(ctx, placement.Combine(steps...)); err != nil {
		return fmt.Errorf("apply the configuration: %w", err)
	}
	return nil
}

func (r *redisServer) shared(m *placement.Map) *reconfig.Configuration {
	directives := append(r.cfg.Redis.ClusterDirectives(m), r.cfg.Redis.MemoryDirectives()...)
	return &reconfig.Configuration{Users: r.users, Directives: directives}
}

func (r *redisServer) configurePort(port *server.Server) error {
	return port.Configure(r.cfg.Redis.LocalParameters())
}

// upgradeTimeout is how long a start waits for the feature level of an earlier release's data to rise.
const upgradeTimeout = 10 * time.Second

// awaitUpgrade waits until the feature level has risen as far as it can, since directives may need the new level.
func awaitUpgrade(ctx context.Context, n *node.Node) {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	clock.Poll(ctx, leaderPollInterval, func() bool {
		m := n.Topology().Map
		return m.FeatureLevel >= min(katakv.MaxFeatureLevel, cmp.Or(m.Settings.MaxFeatureLevel, katakv.MaxFeatureLevel))
	})
}

// configureUsers replaces the cluster's users by those of Redis's configuration. A standby is the exception: it has the
// primary's data, and must keep the primary's users.
func (r *redisServer) configureUsers(ctx context.Context, n *node.Node) error {
	if n.Topology().Map.Settings.Follow != "" {
		r.logger.Warn("this standby keeps the users that it has, and ignores those of the configuration: " +
			"they apply from the first start after its promotion")
		return nil
	}
	// With resettingNode, it is only a warning if other nodes do not confirm the committed change.
	return auth.New(r.logger).Replace(ctx, resettingNode{n, r.logger}, r.users, "by", "the configuration")
}

// announce prints the startup message, with the words "Ready to accept connections" that tools for Redis wait for. It
// logs a warning if other machines can connect without a password or certificate.
func (r *redisServer) announce(w io.Writer, n *node.Node, ports *openPorts) {
	t, role := n.Topology(), "single node"
	if len(t.Map.Nodes) > 1 || r.cfg.Listed() {
		role = fmt.Sprintf("node %v of cluster %v", t.Self, t.Map.Cluster)
	}
	clients := "Clients must authenticate."
	switch {
	case !auth.New(r.logger).Users(t.Map).Default().NeedsNoPassword():
	case r.cfg.Redis.ProtectedMode:
		clients = "No password is set, so protected mode refuses remote clients."
	default:
		clients = "No password is set."
		if slices.ContainsFunc(ports.plainListeners, r.isExposed) {
			r.logger.Warn("no password is set, so anyone who can reach this server can read and change all data: " +
				"set requirepass unless the network is private")
		}
	}
	_, _ = fmt.Fprintf(w, "katakv: %s with data in %s\nkatakv: Ready to accept connections on %s. %s\n",
		role, r.dataPath, ports.describePlain(), clients)
}

// isExposed reports whether other machines can use a listener without a certificate.
func (r *redisServer) isExposed(l plainListener) bool {
	address, isTCP := l.Addr().(*net.TCPAddr)
	return isTCP && !address.IP.IsLoopback() &&
		!(l.RedisTLS && r.cfg.Redis.TLS.ClientAuth == tls.RequireAndVerifyClientCert)
}

// writePIDFile writes the file of the directive pidfile, and returns the function that removes it. As in Redis, a
// failure is not fatal: stock configurations name a directory that often does not exist.
func (r *redisServer) writePIDFile() (remove func()) {
	path := r.cfg.Redis.PIDFile
	if path == "" {
		return func() {}
	}
	if err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		r.logger.Warn("failed to write the PID file", "error", err)
		return func() {}
	}
	return func() { _ = os.Remove(path) }
}
