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
	"github.com/katakv/katakv/internal/ops/exporter"
	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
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
reach the HTTP ports of the nodes. Loading the file needs Redis 5.0, or 7.0 with functions, or 7.4
with hash field TTLs.

URLs are as for 'katakv import'. A database number selects that database on both sides. Pass the
Redis password in $KATAKV_REDIS_PASSWORD or --redis-password-file.`,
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
	flags.StringVar(&f.statePath, "state", "",
		"with --follow: progress file (default katakv-export-HOST-PORT.state)")
	flags.BoolVar(&f.restart, "restart", false, "with --follow: ignore saved progress and start over")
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
	source := remote.FromCluster(f.addrs)
	source.TLS, source.User, source.Password = access.tls, access.user, access.password
	c := keycopy.Config{
		Source: source, Database: remote.AllDatabases, Method: keycopy.MethodNone, Rate: rate,
		Overwrite: f.overwrite, GiveUpAfter: f.giveUpAfter, OnProgress: display.show, OnNote: display.note,
		Save: func(keycopy.State) error { return nil },
	}
	if !strings.Contains(url, "://") {
		if f.follow || f.switchOver {
			return usagef("--follow and --switch go with the URL of a server, not with a file")
		}
		saved, err := f.save(ctx, url, c)
		display.end()
		if err != nil || saved.Refused > 0 {
			return reportImport("export", nil, saved.Progress, err, f.asJSON, stdout)
		}
		return saved.report(stdout, f.asJSON)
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
	if c.Target, err = exporter.ToRedis(ctx, redis); err != nil {
		return fmt.Errorf("export: %w", explainRedis(err, redis, exportRules))
	}
	progress, err := keycopy.Run(ctx, c)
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
func (f *exportFlags) followChanges(c *keycopy.Config, redis remote.Server) (end func(), err error) {
	c.Switch = f.ending()
	if f.statePath == "" {
		f.statePath = statePath("export", redis)
	}
	state := importState{path: f.statePath, source: redis, database: redis.Database}
	if end, err = state.lock(); err != nil {
		return nil, err
	}
	c.Method, c.Save = keycopy.MethodFeed, state.save
	if c.State, err = state.load(f.restart); err != nil {
		end()
	}
	return end, err
}

// save writes an RDB file, which has its name only once it is complete.
func (f *exportFlags) save(ctx context.Context, name string, c keycopy.Config) (exportedFile, error) {
	if _, err := os.Stat(name); !f.overwrite && !errors.Is(err, fs.ErrNotExist) {
		return exportedFile{}, fmt.Errorf("%s exists: --overwrite replaces it", name)
	}
	part := name + ".part"
	file, err := os.OpenFile(part, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return exportedFile{}, err
	}
	saved, err := writeRDB(ctx, file, f.addrs, c)
	if err == nil {
		saved.File = name
		saved.FileBytes, err = file.Seek(0, io.SeekEnd)
	}
	err = cmp.Or(err, file.Sync(), file.Close())
	if err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		_ = file.Close()
		_ = os.Remove(part)
	}
	return saved, err
}
