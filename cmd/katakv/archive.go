package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/archive"
)

func newArchiveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "archive",
		Short:   "Verify a point-in-time recovery archive",
		Long:    `Verify the archive configured with 'katakv set archive=URL'. To restore it, use 'katakv restore'.`,
		Example: `  katakv archive verify s3://bucket/prefix --scratch /var/tmp/verify`,
		Args:    cobra.ArbitraryArgs,
		RunE:    group,
	}
	cmd.AddCommand(newArchiveVerifyCommand())
	return cmd
}

func newArchiveVerifyCommand() *cobra.Command {
	var f archiveFlags
	var asJSON, quiet bool
	cmd := &cobra.Command{
		Use:   "verify URL",
		Short: "Verify an archive by rebuilding its latest restore point",
		Long: `Rebuild the latest restore point in --scratch, then delete it. No cluster is needed.

If a shard has several base copies, its changes are replayed on an older copy and the result is
compared with the newer ones. The exit code is 1 if anything is missing, corrupt or different.`,
		Example: `  katakv archive verify s3://bucket/prefix --scratch /var/tmp/verify`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := verifyArchive(cmd, &f, args[0], quiet)
			if err != nil {
				if interrupted(cmd.Context()) {
					err = errors.New("interrupted")
				}
				return fmt.Errorf("verify the archive: %w", err)
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), v)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "The archive is intact: %s restored as of %s. "+
				"Base copies that match the replayed changes: %d\n",
				english.Count(v.Shards, "shard"), v.Moment.Local().Format(timeFormat), v.Copies)
			return err
		},
	}
	f.add(cmd)
	addJSONFlag(cmd, &asJSON)
	addQuietFlag(cmd.Flags(), &quiet)
	return cmd
}

// verifyArchive runs 'katakv archive verify': it rebuilds the archive's latest restore point in a scratch directory,
// compares the result with the base copies, and removes the directory.
func verifyArchive(cmd *cobra.Command, f *archiveFlags, url string, quiet bool) (*archive.Verified, error) {
	ctx := cmd.Context()
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) }
	a, err := f.open(ctx, url)
	if err != nil {
		return nil, err
	}
	p, earlier, err := a.PlanNewest(ctx, time.Now())
	missing, ok := errors.AsType[*archive.MissingError](err)
	// Nodes upload their changes slightly after a restore point. That lag is not damage, so verify the previous point.
	if ok && earlier != nil && missing.OnlyNewest(&earlier.Cut) {
		p, err = earlier, nil
	}
	if err == nil {
		p, err = a.PlanVerify(ctx, p)
	}
	if err != nil {
		return nil, err
	}
	dir, err := f.makeScratch("verify-" + a.Cluster().String())
	if err != nil {
		return nil, err
	}
	// Verification writes the data once, unlike a restore, which also makes a backup of it.
	space, err := dir.checkSpace(p, 1)
	if err != nil {
		return nil, errors.Join(err, dir.remove())
	}
	say("Rebuilding the archive: %s.", space)
	display := newCopyDisplay(cmd.ErrOrStderr(), p.CopyBytes+p.ChangeBytes, quiet)
	// Fatal removes the directory and exits if the engine can no longer write to it.
	v, err := a.Verify(ctx, p, dir.path, archive.RestoreOptions{
		OnProgress: func(bytes int64) { display.showAs("", bytes) }, Fatal: dir.fatal(cmd),
	})
	display.end()
	if v != nil && err != nil { // it is intact, but the result could not be recorded
		say("%v", err)
		err = nil
	}
	return v, errors.Join(err, dir.remove())
}
