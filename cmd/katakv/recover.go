package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/base/textfile"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/ops/recovery/survivor"
	"github.com/katakv/katakv/internal/store/datadir"
)

func newRecoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover COMMAND",
		Short: "Recover from permanent quorum loss",
		Long: `Rebuild a cluster in which shards have permanently lost a majority of their replicas. Acknowledged
writes may be lost. If every shard still has a quorum, replace the failed nodes instead: see 'katakv
dead --help'.

Stop all nodes first. Only the last of the three steps modifies data:

  inspect   on each surviving node, write a report
  plan      once, combine the reports and review the possible data loss
  apply     on each surviving node, apply the plan`,
		Example: `  katakv recover plan /var/lib/katakv                # one survivor: what would be lost?
  katakv recover plan /var/lib/katakv --accept lost-writes --out recovery.plan
  katakv recover apply recovery.plan /var/lib/katakv`,
		RunE: group,
	}
	cmd.AddCommand(newRecoverInspectCommand(), newRecoverPlanCommand(), newRecoverApplyCommand(),
		newRecoverCleanCommand(), newRecoverIdleCommand())
	return cmd
}

// newRecoverInspectCommand builds 'katakv recover inspect', the first step of a recovery from quorum loss. If the
// engine finds damaged data, the callback from engineDamaged ends the process.
func newRecoverInspectCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "inspect DIR --out REPORT",
		Short: "Write a report on a stopped node's data directory",
		Long: `Write a report for 'katakv recover plan'. The data directory is not modified, and the report
contains no keys or values.`,
		Example: `  katakv recover inspect /var/lib/katakv --out n1.report`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if out == "" {
				return usagef("no report file given: pass --out FILE")
			}
			report, err := survivor.Inspect(args[0], engineDamaged(cmd.ErrOrStderr()))
			if err != nil {
				return err
			}
			if err := writeFile(out, report); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s holds replicas of %d of the %d shards, "+
				"as node %v of cluster %v. Nothing was changed.\n"+
				"Next: katakv recover plan %s and the reports of all other nodes that still have their disks.\n",
				args[0], len(report.Replicas), len(report.Map.Shards), report.Node, report.Cluster, out)
			return err
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file for the report")
	return cmd
}

// newRecoverPlanCommand builds 'katakv recover plan', the second step of a recovery from quorum loss. It combines the
// survivors' reports, and shows what may be lost. It writes the plan file only if --accept names those losses.
func newRecoverPlanCommand() *cobra.Command {
	var out string
	var accept []string
	cmd := &cobra.Command{
		Use:   "plan REPORT|DIR...",
		Short: "Plan a recovery and show the possible data loss",
		Long: `Show which replica each shard would be recovered from, and what may be lost. Pass the report or data
directory of every surviving node. All other nodes are removed permanently.

With --accept, write the plan to --out. This is rejected if every shard still has a quorum, or if an
omitted node is running.`,
		Example: `  katakv recover plan n1.report n4.report
  katakv recover plan n1.report n4.report --accept lost-writes --out recovery.plan`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (out == "") != (len(accept) == 0) {
				return usagef("--accept and --out must be used together: omit both to preview the plan")
			}
			reports, err := readReports(args, engineDamaged(cmd.ErrOrStderr()))
			if err != nil {
				return err
			}
			plan, err := recovery.Decide(reports)
			if err != nil {
				return err
			}
			// A node that the plan omits must not be running: it may have newer data, and could still serve clients.
			dial, err := nodeDialer(cmd)
			if err == nil {
				err = survivor.CheckStopped(cmd.Context(), dial, plan)
			}
			if err != nil {
				return err
			}
			if err := writeRecovery(cmd.OutOrStdout(), plan); err != nil {
				return err
			}
			if len(accept) == 0 {
				return writeHowToAccept(cmd.OutOrStdout(), plan, args)
			}
			return writeAccepted(cmd.OutOrStdout(), plan, accept, out)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file for the plan")
	cmd.Flags().StringSliceVar(&accept, "accept", nil, "kinds of data loss to accept: lost-writes, empty-shards")
	addNodeAccess(cmd)
	return cmd
}

// newRecoverApplyCommand builds 'katakv recover apply', the last step of a recovery from quorum loss. If the engine
// finds damaged data, the callback from engineDamaged ends the process.
func newRecoverApplyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "apply PLAN DIR",
		Short: "Apply a recovery plan to a stopped node",
		Long: `Apply the plan to a data directory. Run this on every surviving node before you start any of them.
The previous state is kept in a subdirectory.

The command is idempotent: if it is interrupted, run it again.`,
		Example: `  katakv recover apply recovery.plan /var/lib/katakv`,
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			plan := &recovery.Plan{}
			if err := readFile(args[0], plan); err != nil {
				return err
			}
			done, err := survivor.Apply(args[1], plan, engineDamaged(cmd.ErrOrStderr()))
			if err != nil {
				return err
			}
			return writeApplied(cmd.OutOrStdout(), plan, done)
		},
	}
}

// newRecoverCleanCommand builds 'katakv recover clean', which the image needs because it has no rm.
func newRecoverCleanCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "clean DIR",
		Short: "Delete the state from before a recovery",
		Long: `Delete the subdirectories before-recovery-*. The recovery can then no longer be undone. The node may
be running.`,
		Example: `  katakv status --wait && katakv recover clean /var/lib/katakv`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := datadir.DeleteRecoveryBackups(args[0])
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Deleted %s.\n", cmp.Or(strings.Join(names, ", "), "nothing"))
			return err
		},
	}
}

// newRecoverIdleCommand builds 'katakv recover idle', which the image needs because it has no sleep.
func newRecoverIdleCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "idle",
		Short:   "Keep a container running without a node",
		Long:    `Do nothing until a signal arrives, so that you can run the steps of a recovery in the container.`,
		Example: `  kubectl debug katakv-0 --copy-to=recovery -c katakv --profile=restricted -- katakv recover idle`,
		Args:    cobra.NoArgs,
		Run:     func(cmd *cobra.Command, _ []string) { <-cmd.Context().Done() },
	}
}

// engineDamaged returns what the state engine calls when it finds damaged data. The function ends the process, since
// the goroutine that found the damage cannot return from the engine.
func engineDamaged(stderr io.Writer) func(error) {
	return func(err error) {
		_, _ = fmt.Fprintf(stderr, "katakv: %v: this node's data cannot be used: plan without it\n", err)
		os.Exit(exitFailure)
	}
}

// readReports returns a report for each path: it reads report files, and inspects data directories.
func readReports(paths []string, fatal func(error)) ([]*recovery.Report, error) {
	var reports []*recovery.Report
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("read the report: %w", err)
		}
		report := &recovery.Report{}
		if info.IsDir() {
			report, err = survivor.Inspect(path, fatal)
		} else {
			err = readFile(path, report)
		}
		if err != nil {
			return nil, err
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// readFile reads a report or a plan that writeFile has written.
func readFile(path string, value any) error {
	data, err := textfile.Read(path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("%s is not a recovery report or plan: %w", path, err)
	}
	return nil
}

// writeFile saves a recovery report or plan as JSON, which only its owner may read.
func writeFile(path string, value any) error {
	data, err := json.MarshalIndent(value, "", " ")
	if err == nil {
		err = os.WriteFile(path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
