package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/backup"
)

// runArchive performs a point-in-time recovery from an archive. It rebuilds the restore point as an ordinary backup in
// a scratch directory, and then restores that backup into the cluster. If the second step fails, the directory is kept,
// so that a repeated command resumes without rebuilding.
func (f *restoreFlags) runArchive(cmd *cobra.Command, url string) error {
	if err := f.chooseDatabase(); err != nil {
		return err
	}
	ctx := cmd.Context()
	a, err := f.archive.open(ctx, url)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if f.list {
		return f.listArchive(ctx, cmd.OutOrStdout(), a)
	}
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) }
	p, err := planAt(ctx, a, f.at, say)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	dir, err := f.archive.makeScratch(f.scratchName(a, p))
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	say("Restoring the cluster as of %s.", planTime(p))
	if err := f.rebuild(cmd, a, p, dir, say); err != nil {
		if interrupted(ctx) {
			err = errors.New("interrupted: nothing has been written to the cluster")
		}
		return fmt.Errorf("restore: %w", errors.Join(err, dir.remove()))
	}
	if err := f.run(cmd, filepath.Join(dir.path, archive.BackupName)); err != nil {
		say("To resume, run the command again with --at %q. The rebuilt data is kept in %s.", planTime(p),
			dir.path)
		return err
	}
	return dir.remove()
}

// scratchName names the scratch directory after the cluster, the restore point and the key filter, so that a repeated
// command reuses the rebuilt data only if all three match.
func (f *restoreFlags) scratchName(a *archive.Archive, p *archive.Plan) string {
	choice := crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", f.database, f.prefix))
	return fmt.Sprintf("restore-%s-%s-%08x", a.Cluster(), p.Time.UTC().Format("20060102T150405.000"), choice)
}

// rebuild replays the archive up to the plan's restore point, and writes the keys that --database and --prefix select
// as a backup in dir. It does nothing if an interrupted restore has left a complete backup there, unless --restart is
// given.
func (f *restoreFlags) rebuild(
	cmd *cobra.Command, a *archive.Archive, p *archive.Plan, dir *scratch, say func(string, ...any),
) error {
	ctx := cmd.Context()
	if _, err := backup.ReadManifest(filepath.Join(dir.path, archive.BackupName)); err == nil && !f.options.Restart {
		return nil
	}
	// Check that the target is reachable and empty before the replay, which may take long.
	cluster := adminapi.BackupClient{Address: f.node.address(), Timeout: f.node.timeout}
	if _, err := cluster.Look(ctx); err != nil {
		return err
	}
	if err := backup.CheckEmpty(ctx, cluster, f.options.Choice); err != nil {
		return err
	}
	// The data is written twice: into a scratch engine, and from there into the backup.
	space, err := dir.checkSpace(p, 2)
	if err != nil {
		return err
	}
	say("Rebuilding the data on this machine: %s.", space)
	// Fatal removes the directory and exits if the engine can no longer write to it.
	options := archive.RestoreOptions{Release: versionString(), Fatal: dir.fatal(cmd)}
	if f.database >= 0 || f.prefix != "" {
		options.Keep = func(database uint8, key []byte) bool {
			return (f.database < 0 || int(database) == f.database) && bytes.HasPrefix(key, []byte(f.prefix))
		}
	}
	reading := newCopyDisplay(cmd.ErrOrStderr(), p.CopyBytes+p.ChangeBytes, f.quiet)
	options.OnProgress = func(bytes int64) { reading.showAs("reading the archive, ", bytes) }
	options.OnDamage = func(err error) { say("Using an older base copy: %v", err) }
	var writing *copyDisplay
	options.OnExport = func(c backup.Counts) {
		if writing == nil {
			reading.end()
			writing = newCopyDisplay(cmd.ErrOrStderr(), 0, f.quiet)
		}
		writing.show(c.Records, c.Bytes)
	}
	m, err := a.Restore(ctx, p, dir.path, options)
	reading.end()
	if writing != nil {
		writing.end()
	}
	if err == nil && options.Keep != nil && m.Records == 0 {
		err = errors.New("no keys match at that restore point: check --database, --prefix and --at")
	}
	return err
}

// listArchive prints the contents of an archive for --list: its size, base copies and last verification, and the
// periods of time that can be restored.
func (f *restoreFlags) listArchive(ctx context.Context, out io.Writer, a *archive.Archive) error {
	c, err := a.Contents(ctx)
	if err != nil {
		return fmt.Errorf("list the archive: %w", err)
	}
	if f.asJSON {
		return writeJSON(out, c)
	}
	var b bytes.Buffer
	text := func(t time.Time) string { return t.Local().Format(timeFormat) }
	_, _ = fmt.Fprintf(&b, "Cluster %s: %s in %d objects\n", c.Cluster, sizeText(c.Bytes), c.Objects)
	if n := len(c.Copies); n > 0 {
		_, _ = fmt.Fprintf(&b, "Base copies: %d, from %s to %s\n", n, text(c.Copies[0].Time),
			text(c.Copies[n-1].Time))
	}
	if c.Verified == nil {
		_, _ = fmt.Fprintln(&b, "Never verified: see 'katakv archive verify --help'")
	} else {
		_, _ = fmt.Fprintf(&b, "Last verified: %s\n", text(c.Verified.Time))
	}
	if c.Problem != "" {
		_, _ = fmt.Fprintf(&b, "MISSING: %s\n", c.Problem)
	}
	if len(c.Periods) == 0 {
		_, _ = fmt.Fprintln(&b, "No restore points")
	}
	for _, p := range c.Periods {
		_, _ = fmt.Fprintf(&b, "Restorable from %s\n             to %s\n",
			text(p.From), text(p.To))
	}
	if _, err := out.Write(b.Bytes()); err != nil {
		return fmt.Errorf("write the output: %w", err)
	}
	return nil
}
