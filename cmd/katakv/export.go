package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/ops/importer"
)

type exportFlags struct {
	copyFlags
	follow bool
}

func newExportCommand() *cobra.Command {
	f := exportFlags{}
	cmd := &cobra.Command{
		Use:   "export redis://HOST:PORT | FILE",
		Short: "Copy all keys back to a Redis or Valkey server, or to an RDB file",
		Long: `Compare every key of the cluster with a Redis of version 5.0 or later, and write those that differ there.
With --overwrite the Redis may have keys already; those that the cluster lacks are deleted. On a terminal the command
says how many these are, and asks.

--follow goes on with what clients change, until Ctrl-C: so the Redis stays up to date, and clients can go back to it at
any time. It needs 'katakv set feed=true'. An interrupted export continues when it is started again: what it must
remember is kept in the file that --state names. If the cluster is replaced or rolled back, the export stops and the
Redis keeps its keys.

--switch ends that: once the Redis is less than a second behind, the cluster refuses writes, the last changes are copied
and compared, and clients can go to the Redis. 'katakv set read-only=false' opens the cluster again.

FILE becomes an RDB file with one consistent snapshot of all keys and functions. This machine must reach the HTTP ports
of the nodes. Redis 5.0 or later starts from the file; functions need 7.0, and hash fields that expire 7.4.

The URL is that of 'katakv import'; its database must be the cluster's. The password of the Redis belongs into
$KATAKV_REDIS_PASSWORD, or into a file that --redis-password-file names.`,
		Example: `  katakv export redis://old:6379 --overwrite --addr 127.0.0.1:7301
  katakv export redis://old:6379 --overwrite --follow --addr 127.0.0.1:7301,127.0.0.1:7302
  katakv export dump.rdb --addr 127.0.0.1:7301`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.stdin = cmd.InOrStdin()
			return f.run(cmd.Context(), args[0], cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	addAddresses(cmd, &f.addrs, discovery.Plain)
	flags.BoolVar(&f.follow, "follow", false, "go on with what clients change, until Ctrl-C")
	flags.BoolVar(&f.switchOver, "switch", false,
		"follow, close the cluster for writes once the Redis has everything, and end")
	flags.BoolVar(&f.writersStopped, "writers-stopped", false,
		"with --switch: no client writes to the cluster any more, so leave it open")
	flags.BoolVar(&f.withoutRefused, "without-refused", false,
		"with --switch: go without the keys that the Redis does not take")
	flags.BoolVar(&f.overwrite, "overwrite", false,
		"export to databases that have keys, and delete those that the cluster lacks; or replace FILE")
	flags.StringVar(&f.rate, "rate", defaultImportRate, "bytes of values that are read in a second at most")
	flags.StringVar(&f.statePath, "state", "",
		"with --follow: file that keeps the progress (default katakv-export-HOST-PORT.state)")
	flags.BoolVar(&f.restart, "restart", false, "with --follow: begin anew, whatever an earlier export has done")
	f.register(cmd)
	return cmd
}

func (f *exportFlags) run(ctx context.Context, url string, stdout, stderr io.Writer) error {
	rate, err := config.ParseBytes(f.rate)
	if err != nil {
		return usagef("--rate: %w", err)
	}
	access := accessOf(ctx)
	display := newImportDisplay(stderr)
	source := importer.FromCluster(f.addrs)
	source.TLS, source.User, source.Password = access.tls, access.user, access.password
	c := importer.Config{
		Source: source, Database: importer.AllDatabases, Method: importer.MethodNone, Rate: rate,
		Overwrite: f.overwrite, GiveUpAfter: f.giveUpAfter, OnProgress: display.show, OnNote: display.note,
		Save: func(importer.State) error { return nil },
	}
	if !strings.Contains(url, "://") {
		if f.follow || f.switchOver {
			return usagef("--follow and --switch go with the URL of a server, not with a file")
		}
		progress, err := f.save(ctx, url, c)
		display.end()
		return reportImport("export", nil, progress, err, f.asJSON, stdout)
	}
	redis, err := f.redis.source(url)
	if err != nil {
		return err
	}
	if redis, err = redis.Resolve(ctx); err != nil {
		return fmt.Errorf("export: %w", explainRedis(err, redis, exportRules))
	}
	c.Source.Database, c.ConfirmOverwrite = redis.Database, f.confirmation(ctx, stderr, "The Redis at "+redis.Addr)
	if f.follow || f.switchOver {
		end, err := f.followChanges(&c, redis)
		if err != nil {
			return err
		}
		defer end()
	} else if f.writersStopped || f.withoutRefused || f.restart || f.statePath != "" {
		return usagef("--writers-stopped, --without-refused, --state and --restart go with --follow or --switch")
	}
	if c.Target, err = importer.ToRedis(ctx, redis); err != nil {
		return fmt.Errorf("export: %w", explainRedis(err, redis, exportRules))
	}
	progress, err := importer.Run(ctx, c)
	display.end()
	if reply, ok := errors.AsType[*client.ReplyError](err); ok && reply.Prefix == "NOREPLICAS" {
		err = explainRedis(err, redis, exportRules)
	}
	if interrupted(ctx) {
		err = errors.New("interrupted; start it again to go on")
	}
	if err == nil && f.statePath != "" {
		err = (&importState{path: f.statePath}).remove()
	}
	return reportImport("export", c.Switch, progress, err, f.asJSON, stdout)
}

// followChanges lets an export follow the changes of the cluster, from where an earlier one has ended. end releases the
// file that says where.
func (f *exportFlags) followChanges(c *importer.Config, redis importer.Source) (end func(), err error) {
	c.Switch = f.ending()
	if f.statePath == "" {
		f.statePath = statePath("export", redis)
	}
	state := importState{path: f.statePath, source: redis, database: redis.Database}
	if end, err = state.lock(); err != nil {
		return nil, err
	}
	c.Method, c.Save = importer.MethodFeed, state.save
	if c.State, err = state.load(f.restart); err != nil {
		end()
	}
	return end, err
}

// save writes an RDB file, which has its name only once it is complete.
func (f *exportFlags) save(ctx context.Context, name string, c importer.Config) (importer.Progress, error) {
	if _, err := os.Stat(name); !f.overwrite && !errors.Is(err, fs.ErrNotExist) {
		return importer.Progress{}, fmt.Errorf("%s exists: --overwrite replaces it", name)
	}
	part := name + ".part"
	file, err := os.OpenFile(part, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return importer.Progress{}, err
	}
	progress, err := writeRDB(ctx, file, f.addrs, c)
	err = cmp.Or(err, file.Sync(), file.Close())
	if err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		_ = file.Close()
		_ = os.Remove(part)
	}
	return progress, err
}
