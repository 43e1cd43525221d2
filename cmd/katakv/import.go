package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/ops/redisdata/importer"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// defaultImportRate lets a Redis keep serving its clients during the import.
const defaultImportRate = "64MiB"

type importFlags struct {
	copyFlags
	look     bool
	events   bool
	aofBase  bool
	database int
}

func newImportCommand() *cobra.Command {
	f := importFlags{}
	cmd := &cobra.Command{
		Use:   "import redis://HOST:PORT | FILE | DIR",
		Short: "Migrate data from Redis, Valkey, an RDB file or an AOF",
		Long: `Copy and verify all keys of a running Redis or Valkey, then replicate its changes until Ctrl-C. The
source is not modified before the cutover. Sources:

  redis://[USER@]HOST[:PORT][/DATABASE]     a server, or any node of a Redis Cluster; rediss:// for TLS
  redis+sentinel://[USER@]HOST[:PORT],HOST[:PORT]/NAME[/DATABASE]
  unix:///PATH
  FILE                                      an RDB file; its keys replace existing keys of the same name
  -                                         an RDB file on standard input, likewise
  FILE, DIR                                 an AOF, likewise: its directory, its manifest, or a single file

Without DATABASE, all databases are imported under their own numbers. Pass the source's password in
$KATAKV_REDIS_PASSWORD or --redis-password-file.

An interrupted import resumes from the --state file. If the source restarts without its data, the
import stops and the cluster keeps its keys.

--switch performs the cutover. Once the lag is below one second, the source and its replicas reject
writes and the last changes are copied and verified. The output shows how to make the source
writable again.`,
		Example: `  katakv import redis://old:6379 --look
  katakv import redis://old:6379 --addr 127.0.0.1:7201,127.0.0.1:7202
  katakv import redis://old:6379 --addr 127.0.0.1:7201,127.0.0.1:7202 --switch
  katakv import redis+sentinel://s1:26379,s2:26379/mymaster --addr 127.0.0.1:7201
  katakv import rediss://old:6380/3 --database 0 --addr 127.0.0.1:7201
  katakv import dump.rdb --addr 127.0.0.1:7201
  zcat dump.rdb.gz | katakv import - --addr 127.0.0.1:7201
  katakv import appendonlydir --addr 127.0.0.1:7201`,
		Args: cobra.ExactArgs(1),
		RunE: f.runE(f.run),
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	addAddresses(cmd, &f.addrs, discovery.Plain, discovery.Cluster)
	flags.BoolVar(&f.look, "look", false, "report the source's size and incompatibilities without importing")
	flags.BoolVar(&f.switchOver, "switch", false,
		"cut over: block writes on the source once the cluster has caught up, then exit")
	flags.BoolVar(&f.writersStopped, "writers-stopped", false,
		"with --switch: all writers are stopped, so leave the source writable")
	flags.BoolVar(&f.withoutRefused, "without-refused", false,
		"with --switch: cut over even if the cluster rejects some keys")
	flags.BoolVar(&f.events, "events", false,
		"replicate by keyspace notifications, for sources without PSYNC")
	flags.IntVar(&f.database, "database", remote.AllDatabases,
		"target for the database in the URL; -1 for the same number")
	flags.BoolVar(&f.overwrite, "overwrite", false,
		"allow non-empty target databases and delete their extra keys")
	flags.BoolVar(&f.aofBase, "aof-base", false,
		"import the base RDB file of an AOF, although it lacks later writes")
	flags.StringVar(&f.rate, "rate", defaultImportRate,
		"maximum bytes per second to copy from each server, excluding live changes")
	addProgressFlag(flags, &f.statePath, "progress file (default katakv-import-HOST-PORT.state)")
	flags.BoolVar(&f.restart, "restart", false, "ignore saved progress and start over")
	f.register(cmd)
	return cmd
}

// run runs 'katakv import'. from is a file, or the URL of a Redis, which --look only surveys. Otherwise run copies the
// Redis's keys into the cluster, and replicates changes until it is interrupted or the cutover is complete.
func (f *importFlags) run(ctx context.Context, from string, c keycopy.Config) (err error) {
	c.Database = f.database
	if !strings.Contains(from, "://") {
		return f.runFile(ctx, from, c)
	}
	if c.Source, err = f.source(from); err != nil {
		return err
	}
	if f.look {
		return f.runLook(ctx, c.Source, c.Rate)
	}
	release, err := f.lockState(&importState{source: c.Source, database: f.database})
	if err != nil {
		return err
	}
	defer release()
	target, err := openTarget(ctx, f.addrs)
	if err != nil {
		return err
	}
	defer target.Close()
	// The state file records the cluster's id, so that an import into another cluster cannot resume from it.
	f.state.cluster = target.Cluster()
	c.Target = importer.ToWatchedCluster(target, targetConfig(ctx, f.addrs))
	c.ConfirmOverwrite = f.confirmation(ctx, "The cluster")
	if f.events {
		c.Method = keycopy.MethodEvents
	}
	return f.copy(ctx, c, func(err error) error { return explainRedis(err, c.Source, importRules) })
}

// openTarget connects to the cluster.
func openTarget(ctx context.Context, addrs []string) (*client.Client, error) {
	target, err := client.Open(ctx, *targetConfig(ctx, addrs))
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	return target, nil
}

func targetConfig(ctx context.Context, addrs []string) *client.Config {
	access := accessOf(ctx)
	return &client.Config{Addresses: addrs, TLS: access.tls, User: access.user, Password: access.password}
}

// source parses the URL of the Redis to import from, and rejects flags that do not fit it or each other. --database
// renumbers a single database, so the URL must then name one.
func (f *importFlags) source(url string) (remote.Server, error) {
	source, err := f.redis.source(url)
	if err != nil {
		return source, err
	}
	switch {
	case f.writersStopped && !f.switchOver:
		return source, usagef("--writers-stopped requires --switch")
	case f.withoutRefused && !f.switchOver:
		return source, usagef("--without-refused requires --switch")
	case f.aofBase:
		return source, usagef("--aof-base requires a file, not a server URL")
	case f.database == remote.AllDatabases:
	case source.Database == remote.AllDatabases:
		return source, usagef("--database: name the source's database in the URL, as redis://HOST:PORT/0")
	case f.database < 0 || f.database > 15:
		return source, usagef("--database must be from 0 to 15")
	}
	return source, nil
}

// runLook runs 'katakv import --look': it prints the size of the source and what KataKV could not import, without
// copying anything. rate, in bytes per second, is for the estimate of the duration.
func (f *importFlags) runLook(ctx context.Context, source remote.Server, rate int64) error {
	survey, err := importer.Look(ctx, source, f.maxValueBytes(ctx))
	if err != nil {
		return fmt.Errorf("import: %w", explainRedis(err, source, importRules))
	}
	if f.asJSON {
		return writeJSON(f.stdout, survey)
	}
	_, err = io.WriteString(f.stdout, surveyText(survey, rate))
	return err
}

// maxValueBytes returns the cluster's maximum value size, against which --look checks the source's values. On any error
// it returns the default limit, because users may survey a Redis before they have a cluster.
func (f *importFlags) maxValueBytes(ctx context.Context) int64 {
	conn, err := client.Dial(ctx, f.addrs[0], clientOptions(ctx, time.Second))
	if err != nil {
		return katakv.MaxValueBytes
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "CONFIG", "GET", "proto-max-bulk-len")
	if err != nil || len(reply.Elems) < 2 {
		return katakv.MaxValueBytes
	}
	limit, err := strconv.ParseInt(reply.Elems[1].Text(), 10, 64)
	if err != nil {
		return katakv.MaxValueBytes
	}
	return limit
}
