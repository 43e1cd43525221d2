package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/backup"
)

// defaultBackupRate is low enough that clients of a busy cluster keep most of its disk bandwidth and CPU time.
const defaultBackupRate = "16MiB"

func newBackupCommand() *cobra.Command {
	var node httpFlags
	var asJSON, quiet bool
	var rate string
	cmd := &cobra.Command{
		Use:   "backup DIR",
		Short: "Back up a running cluster to a directory",
		Long: `Write a consistent snapshot of the cluster to DIR, which must be new or empty. Clients keep working,
except that writes pause for a few round trips. This machine must reach the HTTP ports of the nodes,
or else the plain port of one.

The backup includes functions and loaded scripts. If you may run ACL LIST, it also includes users
and their password hashes.

The backup is complete once DIR contains manifest.json. If it is interrupted, run the command again
to start over.`,
		Example: `  katakv backup /backups/$(date +%F) --addr 127.0.0.1:7400
  katakv backup verify /backups/2026-03-01
  katakv restore /backups/2026-03-01 --addr 127.0.0.1:8400`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			bytesPerSecond, err := bytesize.Parse(rate)
			if err != nil {
				return usagef("--rate: %w", err)
			}
			if err := refuseStream(args[0], "export"); err != nil {
				return err
			}
			cluster := adminapi.BackupClient{Address: node.address(), Timeout: node.timeout, Rate: bytesPerSecond}
			display := newCopyDisplay(cmd.ErrOrStderr(), 0, quiet)
			m, err := backup.Save(cmd.Context(), args[0], cluster, backup.SaveOptions{
				Release:    versionString(),
				OnProgress: func(c backup.Counts) { display.show(c.Records, c.Bytes) },
				OnRetry:    func(err error) { display.say("Restarting the backup: %v", err) },
			})
			display.end()
			if err != nil {
				if interrupted(cmd.Context()) {
					err = errors.New("interrupted: run the command again with the same directory to start over")
				}
				return fmt.Errorf("backup: %w", err)
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), m.Public())
			}
			writeLeftOut(cmd.OutOrStdout(), m.LeftOut)
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s, %s, in %v: %s as of %s, %s\n",
				english.Count(m.Records, "key"), sizeText(m.Bytes), m.Done.Sub(m.From).Round(time.Millisecond),
				english.Count(len(m.Files), "shard"), m.To.Format(time.RFC3339), consistencyText(m))
			return err
		},
	}
	node.add(cmd)
	cmd.Flags().StringVar(&rate, "rate", defaultBackupRate,
		"maximum bytes per second from each node, capped by its copy-rate")
	addJSONFlag(cmd, &asJSON)
	addQuietFlag(cmd.PersistentFlags(), &quiet)
	cmd.AddCommand(newBackupVerifyCommand(&quiet))
	return cmd
}

// consistencyText says whether a backup is a consistent snapshot.
func consistencyText(m *backup.Manifest) string {
	if m.Consistent {
		return "one consistent snapshot"
	}
	return fmt.Sprintf("not a consistent snapshot (shards are up to %v apart)",
		m.To.Sub(m.From).Round(time.Millisecond))
}

// writeLeftOut names what a backup or restore has left out.
func writeLeftOut(w io.Writer, sentences []string) {
	for _, sentence := range sentences {
		_, _ = fmt.Fprintf(w, "LEFT OUT: %s\n", sentence) // the line after it reports an error
	}
}

func interrupted(ctx context.Context) bool { return ctx.Err() != nil }

func newBackupVerifyCommand(quiet *bool) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify the integrity of a backup",
		Long: `Read the whole backup and report missing, truncated or corrupt files. No cluster is needed. The exit
code is 1 if a file is damaged.`,
		Example: `  katakv backup verify /backups/2026-03-01`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			display := newCopyDisplay(cmd.ErrOrStderr(), 0, *quiet)
			m, damaged, err := backup.Verify(cmd.Context(), args[0],
				func(c backup.Counts) { display.show(c.Records, c.Bytes) })
			display.end()
			if err != nil {
				// If the path has Redis's RDB or AOF files, the error points to 'katakv import' instead.
				return fmt.Errorf("verify: %w", cmp.Or(refuseRedisPath(args[0]), err))
			}
			if err := writeVerified(cmd.OutOrStdout(), m, damaged, asJSON); err != nil {
				return err
			}
			if len(damaged) > 0 {
				return errSilent
			}
			return nil
		},
	}
	addJSONFlag(cmd, &asJSON)
	return cmd
}

// verified is the output of `katakv backup verify --json`.
type verified struct {
	Manifest *backup.Manifest `json:"manifest"`
	Damaged  []backup.Damage  `json:"damaged"`
}

// writeVerified prints the result of 'katakv backup verify': a line for each damaged file, and a summary.
func writeVerified(w io.Writer, m *backup.Manifest, damaged []backup.Damage, asJSON bool) error {
	if asJSON {
		// The copy makes an empty list appear as [], not null.
		return writeJSON(w, verified{m.Public(), append([]backup.Damage{}, damaged...)})
	}
	for i := range damaged {
		if _, err := fmt.Fprintf(w, "DAMAGED: %v: %s\n", &damaged[i].File, damaged[i].Problem); err != nil {
			return fmt.Errorf("write the output: %w", err)
		}
	}
	verdict := "all files are intact"
	if len(damaged) > 0 {
		verdict = fmt.Sprintf("%d of %s %s damaged: use another copy, or another backup",
			len(damaged), english.Count(len(m.Files), "file"), english.Plural(len(damaged), "is", "are"))
	}
	if _, err := fmt.Fprintf(w, "Backup of cluster %s at %s, %s, %s, %s: %s\n",
		m.Cluster, m.To.Format(time.RFC3339), consistencyText(m), english.Count(m.Records, "key"),
		sizeText(m.Bytes), verdict); err != nil {
		return fmt.Errorf("write the output: %w", err)
	}
	return nil
}

// addProgressFlag adds --state for the file in which a command saves its progress, and its synonym --resume.
func addProgressFlag(flags *pflag.FlagSet, path *string, usage string) {
	flags.StringVar(path, "state", "", usage)
	flags.StringVar(path, "resume", "", "same as --state")
}

// addQuietFlag adds --quiet.
func addQuietFlag(flags *pflag.FlagSet, quiet *bool) {
	flags.BoolVar(quiet, "quiet", false, "do not show progress")
}
