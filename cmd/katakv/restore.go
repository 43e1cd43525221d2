package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/backup"
)

type restoreFlags struct {
	node     httpFlags
	options  backup.RestoreOptions
	database int
	into     int
	archive  archiveFlags
	at       string
	list     bool
	prefix   string
	asJSON   bool
	quiet    bool
}

func newRestoreCommand() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore DIR|URL",
		Short: "Restore a backup, or a point in time from an archive",
		Long: `Restore into an empty cluster of any size, then check the key count. Keep clients away until the
command finishes. Expired keys are skipped. If the restore is interrupted, run it again to resume.

For point-in-time recovery, pass the archive's URL. The last restore point at or before --at is
first rebuilt in --scratch, which needs up to twice the size of the data.

Users are restored last, and clients must then authenticate. A cluster that already has a password
or users keeps them.

With --database and --into, restore one database into an empty database of a live cluster.`,
		Example: `  katakv restore /backups/2026-03-01 --addr 127.0.0.1:8400
  katakv restore /backups/2026-03-01 --database 0 --into 9
  katakv restore s3://bucket/prefix --list
  katakv restore s3://bucket/prefix --at "2026-12-22 14:05" --addr 127.0.0.1:8400`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := refuseStream(args[0], "import"); err != nil {
				return err
			}
			if isArchive(cmd.Context(), args[0]) {
				return f.runArchive(cmd, args[0])
			}
			if _, err := os.Stat(args[0]); err != nil {
				return fmt.Errorf("restore: %w", err)
			}
			for _, name := range []string{"at", "list", "prefix", "cluster", "scratch"} {
				if cmd.Flags().Changed(name) {
					return usagef("--%s requires an archive, but %s is not one", name, args[0])
				}
			}
			return f.run(cmd, args[0])
		},
	}
	f.node.add(cmd)
	flags := cmd.Flags()
	flags.IntVar(&f.database, "database", -1, "restore only this database; -1 for all")
	flags.IntVar(&f.into, "into", -1, "empty target database; -1 for the same number")
	flags.BoolVar(&f.options.SkipDamaged, "skip-damaged", false, "restore the intact parts of a damaged backup")
	flags.BoolVar(&f.options.WithoutUsers, "without-users", false, "do not restore users")
	flags.IntVar(&f.options.Connections, "connections", backup.DefaultConnections, "number of concurrent connections")
	flags.DurationVar(&f.options.GiveUpAfter, "give-up-after", backup.DefaultGiveUpAfter,
		"fail after this long without progress")
	positive(flags, "connections", "give-up-after")
	addProgressFlag(flags, &f.options.Progress, "progress file (default DIR/restore-CLUSTER.json)")
	flags.BoolVar(&f.options.Restart, "restart", false, "ignore saved progress and start over")
	flags.StringVar(&f.at, "at", "",
		`time to restore from an archive, such as "2026-12-22 14:05" (default: the latest)`)
	flags.BoolVar(&f.list, "list", false, "list the restorable times of an archive and exit")
	flags.StringVar(&f.prefix, "prefix", "", "restore only keys with this prefix from an archive")
	f.archive.add(cmd)
	addQuietFlag(flags, &f.quiet)
	addJSONFlag(cmd, &f.asJSON)
	return cmd
}

// restoreAnswer is the output of `katakv restore --json`.
type restoreAnswer struct {
	*backup.Written
	Seconds float64 `json:"seconds"`
}

// run restores the backup in dir into the cluster at --addr, and prints the result. The default progress file has the
// target cluster's id in its name, so that only a restore into the same cluster resumes from it.
func (f *restoreFlags) run(cmd *cobra.Command, dir string) error {
	if err := f.chooseDatabase(); err != nil {
		return err
	}
	ctx, began := cmd.Context(), time.Now()
	m, err := backup.ReadManifest(dir)
	if err != nil {
		// If dir has Redis's RDB or AOF files, the error points to 'katakv import' instead.
		return fmt.Errorf("restore: %w", cmp.Or(refuseRedisPath(dir), err))
	}
	cluster := adminapi.BackupClient{Address: f.node.address(), Timeout: f.node.timeout}
	into, err := cluster.Look(ctx)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	// The restore continues through other nodes if the one at --addr hangs.
	cluster.Fallbacks = into.Addresses
	if f.options.Progress == "" {
		f.options.Progress = filepath.Join(dir, "restore-"+into.ID+".json")
	}
	total := m.Bytes
	if f.options.One {
		total = 0 // the manifest does not have the sizes of single databases
	}
	written, err := f.restore(ctx, dir, cluster, newCopyDisplay(cmd.ErrOrStderr(), total, f.quiet))
	if err != nil {
		if interrupted(ctx) {
			err = errors.New("interrupted: run the command again to resume")
		}
		return fmt.Errorf("restore: %w", err)
	}
	took := time.Since(began)
	if f.asJSON {
		return writeJSON(cmd.OutOrStdout(), restoreAnswer{written, took.Seconds()})
	}
	if written.Damaged > 0 {
		_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s %s LOST, as the backup is damaged: "+
			"katakv backup verify names the files\n",
			english.Count(written.Damaged, "key"), english.Plural(written.Damaged, "is", "are"))
	}
	writeLeftOut(cmd.OutOrStdout(), written.LeftOut)
	if written.Indexes > 0 {
		_, _ = fmt.Fprintf(cmd.OutOrStdout(), "Search indexes restored: %d. 'katakv status' shows the progress\n",
			written.Indexes)
	}
	if written.Users > 0 {
		_, _ = fmt.Fprintf(cmd.OutOrStdout(), "Users restored: %d. Clients authenticate as in the old cluster\n",
			written.Users)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s restored in %v, key count verified; %d had expired since the "+
		"backup\n",
		english.Count(written.Records, "key"), took.Round(time.Millisecond), written.Expired)
	return err
}

// restore calls [backup.Restore] with callbacks that show its progress on display. Notices of retries are throttled,
// since every connection reports its own failures.
func (f *restoreFlags) restore(ctx context.Context, dir string,
	cluster adminapi.BackupClient, display *copyDisplay,
) (*backup.Written, error) {
	defer display.end()
	f.options.OnResume = func(w backup.Written) {
		display.say("Resuming after %s (use --restart to start over).", english.Count(w.Records, "restored key"))
		// Bytes of the earlier run must not count toward the rate.
		display.from = w.Bytes
	}
	f.options.OnProgress = func(w backup.Written) { display.show(w.Records, w.Bytes) }
	lastNotice := time.Time{}
	f.options.OnTrouble = func(err error) {
		if now := time.Now(); now.Sub(lastNotice) > plainProgressInterval {
			lastNotice = now
			display.say("Retrying: %v", err)
		}
	}
	return backup.Restore(ctx, dir, cluster, f.options)
}

// chooseDatabase validates --database and --into, which restore a single database, perhaps under another number,
// and sets f.options.Choice from them. A negative value means that the flag was not given. The number
// after 15, [slot.Single], stands for the separate database 0 of the plain port.
func (f *restoreFlags) chooseDatabase() error {
	if f.database < 0 {
		if f.into >= 0 {
			return usagef("--into requires --database")
		}
		return nil
	}
	if f.into < 0 {
		f.into = f.database
	}
	if f.database > slot.Single || f.into > slot.Single {
		return usagef("databases are numbered 0 to 15; with plain-database-0=single, use %d for database 0 of the "+
			"plain port",
			slot.Single)
	}
	f.options.Choice = backup.Choice{One: true, From: uint8(f.database), Into: uint8(f.into)}
	return nil
}
