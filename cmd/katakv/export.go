package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/ops/redisdata/exporter"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

type exportFlags struct {
	copyFlags
	follow bool
}

func newExportCommand() *cobra.Command {
	f := exportFlags{}
	cmd := &cobra.Command{
		Use:   "export redis://HOST:PORT | FILE",
		Short: "Export data to Redis, Valkey or an RDB file",
		Long: `Copy the cluster's keys to Redis 5.0 or later. Only keys that differ are written. The target must be
empty unless you pass --overwrite, which DELETES keys that the cluster does not have. On a terminal,
it asks first.

--follow replicates changes until Ctrl-C, so that you can roll back a migration. It needs 'katakv
set feed=true'. An interrupted export resumes from the --state file. If the cluster is replaced or
rolled back, the export stops and Redis keeps its keys.

--switch performs the cutover. Once the lag is below one second, the cluster becomes read-only and
the last changes are copied and verified. 'katakv set read-only=false' makes it writable again.

With FILE, write a consistent snapshot of all keys and functions in RDB format. This machine must
reach the HTTP ports of the nodes, or else the plain port of one. Loading the file needs Redis
5.0, or 7.0 with functions or trimmed streams, or 7.4 with hash field TTLs. FILE may be a pipe, or
"-" for standard output; the summary then goes to standard error.

URLs are as for 'katakv import'. A database number selects that database on both sides. Pass the
Redis password in $KATAKV_REDIS_PASSWORD or --redis-password-file.`,
		Example: `  katakv export redis://old:6379 --overwrite --addr 127.0.0.1:7301
  katakv export redis://old:6379 --overwrite --follow --addr 127.0.0.1:7301,127.0.0.1:7302
  katakv export dump.rdb --addr 127.0.0.1:7301
  katakv export - --addr 127.0.0.1:7301 | gzip >dump.rdb.gz`,
		Args: cobra.ExactArgs(1),
		RunE: f.runE(f.run),
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	addAddresses(cmd, &f.addrs, discovery.Plain)
	flags.BoolVar(&f.follow, "follow", false, "replicate changes until Ctrl-C")
	flags.BoolVar(&f.switchOver, "switch", false,
		"cut over: make the cluster read-only once Redis has caught up, then exit")
	flags.BoolVar(&f.writersStopped, "writers-stopped", false,
		"with --switch: all writers are stopped, so leave the cluster writable")
	flags.BoolVar(&f.withoutRefused, "without-refused", false,
		"with --switch: cut over even if Redis rejects some keys")
	flags.BoolVar(&f.overwrite, "overwrite", false,
		"allow a non-empty target and delete its extra keys, or replace FILE")
	flags.StringVar(&f.rate, "rate", defaultImportRate, "maximum bytes per second to read")
	addProgressFlag(flags, &f.statePath, "with --follow: progress file (default katakv-export-HOST-PORT.state)")
	flags.BoolVar(&f.restart, "restart", false, "with --follow: ignore saved progress and start over")
	f.register(cmd)
	return cmd
}

// run runs 'katakv export': it copies the cluster's keys to the Redis at url, or to an RDB file if url is a path. It
// uses the same key copier as import, with the cluster as the source. With --follow or --switch it also replicates
// changes from the cluster's change feed, and only then saves its progress in a state file.
func (f *exportFlags) run(ctx context.Context, url string, c keycopy.Config) error {
	access := accessOf(ctx)
	c.Source, c.Database, c.Method = remote.FromCluster(f.addrs), remote.AllDatabases, keycopy.MethodNone
	c.Source.TLS, c.Source.User, c.Source.Password = access.tls, access.user, access.password
	if !strings.Contains(url, "://") {
		return f.runFile(ctx, url, c)
	}
	redis, err := f.redis.source(url)
	if err != nil {
		return err
	}
	if redis, err = redis.Resolve(ctx); err != nil {
		return fmt.Errorf("export: %w", explainRedis(err, redis, exportRules))
	}
	c.Source.Database, c.ConfirmOverwrite = redis.Database, f.confirmation(ctx, "The Redis at "+redis.Addr)
	if f.follow || f.switchOver {
		c.Method = keycopy.MethodFeed
		release, err := f.lockState(&importState{source: redis, database: redis.Database})
		if err != nil {
			return err
		}
		defer release()
	} else if f.writersStopped || f.withoutRefused || f.restart || f.statePath != "" {
		return usagef("--writers-stopped, --without-refused, --state and --restart require --follow or --switch")
	}
	if c.Target, err = exporter.ToRedis(ctx, redis); err != nil {
		return fmt.Errorf("export: %w", explainRedis(err, redis, exportRules))
	}
	return f.copy(ctx, c, func(err error) error {
		if remote.HasPrefix(err, "NOREPLICAS") { // other refusals may come from the cluster
			return explainRedis(err, redis, exportRules)
		}
		return err
	})
}
