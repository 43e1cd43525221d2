package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/logqueue"
)

// The program runs as `katakv redis-server` if it has one of these names.
const redisServerName, valkeyServerName, stackServerName = "redis-server", "valkey-server", "redis-stack-server"

// newRedisServerCommand builds 'katakv redis-server', which parses its arguments as Redis does, not as flags. It first
// raises the kernel's timer slack to save CPU time. If this process was started as a daemon, it reports a failed start
// to its launcher, the parent process that waits for the result.
func newRedisServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:     redisServerName + " [FILE] [--directive value ...]",
		Aliases: []string{valkeyServerName, stackServerName},
		Short:   "Run a node from a Redis configuration",
		Long: `Run a node with the configuration file and options of redis-server, valkey-server or
redis-stack-server. A link to katakv with one of these names does the same. As a first or last argument of the first
two, - reads directives from standard input.

The data is in the subdirectory katakv of Redis's dir. The first start loads dump.rdb or the append-only files that
Redis would have loaded. SAVE, BGSAVE, the save points and a shutdown write snapshots to those files, so backup scripts
keep working and Redis can return. Directives that do not apply, such as hz, are logged and ignored. Unsupported ones,
such as replicaof, stop the start.

For failover, run three nodes with the same KATAKV_PEERS and KATAKV_CLUSTER_SECRET. A single node replaces all users
with those of the configuration at each start. A member of a cluster applies only the users and cluster-wide directives
that have changed since its own last start.

The KATAKV_* variables of 'katakv serve' also apply, and override directives. The HTTP port, for the console and
metrics, is open only if KATAKV_HTTP_LISTEN is set.`,
		Example: `  katakv redis-server /etc/redis/redis.conf
  katakv redis-server --port 6380 --requirepass "${REDIS_PASSWORD:?}" --maxmemory 256mb --maxmemory-policy allkeys-lru
  KATAKV_PEERS=redis-1,redis-2,redis-3 KATAKV_CLUSTER_SECRET_FILE=secret.txt katakv redis-server redis.conf
  KATAKV_HTTP_LISTEN=127.0.0.1:7400 katakv redis-server --dir /var/lib/redis`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0 && (args[0] == "-h" || args[0] == "--help"):
				return cmd.Help()
			case len(args) > 0 && (args[0] == "-v" || args[0] == "--version"):
				// Scripts look for v= to learn which commands they may use.
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "Redis server v=%s katakv=%s\n",
					server.RedisVersion, versionString())
				return err
			}
			args = becomeRedisProcess(args) // first: it executes the program again, and a pipe can be read only once
			launcher := inheritedLauncher()
			err := runRedisServer(cmd, args, launcher)
			launcher.report(err)
			return err
		},
	}
}

// runRedisServer runs a single node from the arguments and configuration file of redis-server, and logs where Redis
// would. With "daemonize yes" it only starts the daemon, which calls this function again with a launcher to report its
// start to.
func runRedisServer(cmd *cobra.Command, args []string, launcher *launcher) error {
	var input bytes.Buffer // what was read of standard input, for a daemon
	name := cmd.CalledAs()
	cfg, err := loadRedisSettings(name, args, io.TeeReader(cmd.InOrStdin(), &input))
	if err != nil {
		return &settingsError{err}
	}
	if launcher == nil && runsAsDaemon(cfg.Redis) {
		return startDaemon(name, args, &input)
	}
	if err := daemon.DropPrivilegesEarly(&cfg); err != nil {
		return err
	}
	log, err := daemon.OpenRedisLog(cfg.Redis, cmd.OutOrStdout())
	if err != nil {
		return &settingsError{err}
	}
	stderr := cmd.ErrOrStderr()
	out := daemon.NewOutput(log, log, &cfg, 0)
	err = runNode(cmd.Context(), &daemon.Config{
		Config: cfg, Answering: func() { launcher.report(nil) }, AsValkey: name == valkeyServerName,
	}, out)
	// The caller prints the error to standard error, but the operator looks for it in the log.
	if err != nil && (cfg.Redis.LogFile != "" || cfg.Redis.Syslog.Enabled) {
		out.Logger.Error(err.Error())
	}
	out.Stdout.Flush()
	out.Stderr.Flush()
	cmd.SetErr(logqueue.New(stderr, nil)) // a stalled reader must not keep the process from exiting
	return err
}

// loadRedisSettings combines Redis's directives with the KATAKV_* variables. name is that of the program.
func loadRedisSettings(name string, args []string, stdin io.Reader) (config.Config, error) {
	env := redisconf.Environment{IgnoreDirectives: os.Getenv(config.EnvName(ignoreDirectivesVariable))}
	env.HasPeers = os.Getenv(config.EnvName("peers")) != ""
	if isLauncher := name == stackServerName; isLauncher || config.IsRedisImage(os.LookupEnv) {
		env.Stack = &redisconf.Stack{IsLauncher: isLauncher, Getenv: os.Getenv, HasData: config.HasOwnData}
	}
	redis, err := redisconf.Load(args, stdin, env)
	if unknown, ok := errors.AsType[*redisconf.UnknownError](err); ok {
		err = fmt.Errorf("%w%s", err, directiveHint(unknown.Name))
	}
	if err != nil {
		return config.Config{}, err
	}
	return config.NewValues().LoadRedis(redis, os.Getenv(config.EnvName(configVariable)), os.LookupEnv)
}

// directiveHint returns advice for a name that is no directive.
func directiveHint(name string) string {
	if slices.Contains(config.Names(), name) {
		return ": it is a setting of 'katakv serve', so set the variable " + config.EnvName(name)
	}
	ignore := "add it to the variable " + config.EnvName(ignoreDirectivesVariable)
	if near := config.Nearest(name, redisconf.Names()); near != "" {
		return ": did you mean " + near + "? To ignore it, " + ignore
	}
	return ": if it does not restrict access, " + ignore
}
