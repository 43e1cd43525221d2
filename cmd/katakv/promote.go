package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

// roleTimeout is the default --timeout of the commands that change a role. It covers elections, and applying a large
// last restore point.
const roleTimeout = 2 * time.Minute

// roleFlags are the flags of the commands that change a cluster's role.
type roleFlags struct {
	node          httpFlags
	force, asJSON bool
}

func (f *roleFlags) add(cmd *cobra.Command, forceUsage string) {
	f.node.add(cmd)
	f.node.timeout, cmd.Flags().Lookup("timeout").DefValue = roleTimeout, roleTimeout.String()
	cmd.Flags().BoolVar(&f.force, "force", false, forceUsage)
	addJSONFlag(cmd, &f.asJSON)
}

func (f *roleFlags) post(ctx context.Context, path string, request, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, f.node.timeout)
	defer cancel()
	return adminapi.Post(ctx, f.node.address(), path, request, answer)
}

func (f *roleFlags) report(cmd *cobra.Command, answer any, text string) error {
	if f.asJSON {
		return writeJSON(cmd.OutOrStdout(), answer)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), text)
	return err
}

func newPromoteCommand() *cobra.Command {
	var f roleFlags
	cmd := &cobra.Command{
		Use:   "promote",
		Short: "Promote a standby cluster after the primary is lost",
		Long: `Stop replication and accept writes. The cluster keeps a consistent snapshot of the primary, whose
time is printed. Later writes to the primary are lost. If the command fails, run it again.

The old primary is not fenced. Keep clients away from it, and run 'katakv demote' on it when it
returns. If the primary is healthy, use 'katakv switchover', which loses no writes.`,
		Example: `  katakv promote --addr standby1:7400`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var role standby.Role
			if err := f.post(cmd.Context(), standby.PromotePath, standby.Promotion{Force: f.force}, &role); err != nil {
				return err
			}
			return f.report(cmd, role, describePromoted(&role))
		},
	}
	f.add(cmd, "promote even during a base copy, when keys are missing or differ in age")
	return cmd
}

// describePromoted returns the output of 'katakv promote': the time as of which the former standby has the primary's
// data, what was not replicated, and what to do next. That time is zero after a forced promotion during a base copy,
// whose data is not a consistent snapshot.
func describePromoted(role *standby.Role) string {
	text := "Promoted. THE DATA IS NOT A CONSISTENT SNAPSHOT: keys may be missing or differ in age."
	if !role.Instant.IsZero() {
		text = "Promoted with the primary's data as of " + instantText(role.Instant) + "."
	}
	if role.LeftOut != "" {
		text += "\nNot replicated: " + role.LeftOut + "."
	}
	for _, limit := range role.ReplacedLimits {
		text += "\n" + limit.String()
	}
	return text + "\nKeep clients away from the old primary. 'katakv demote' makes it a standby of this cluster."
}

func instantText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000 UTC") }

func newDemoteCommand() *cobra.Command {
	var f roleFlags
	cmd := &cobra.Command{
		Use:   "demote katakv://HOST:PORT,...",
		Short: "Turn a former primary into a standby",
		Long: `Make the cluster at --addr a standby, and replace its data with a copy of the new primary. The URL
lists plain ports of the new primary, as for 'katakv set follow='.

Writes that were not replicated before the promotion are discarded. Run 'katakv backup' first if you
need them.`,
		Example: `  katakv demote katakv://new1:7300,new2:7300 --addr old1:7400`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := placement.ParseFollowed(args[0]); err != nil {
				return &usageError{err}
			}
			var done standby.Demoted
			request := standby.Demotion{Follow: args[0], Force: f.force}
			if err := f.post(cmd.Context(), standby.DemotePath, request, &done); err != nil {
				return err
			}
			return f.report(cmd, done, describeDemoted(args[0], &done))
		},
	}
	f.add(cmd, "accept a primary that was not promoted from this cluster")
	return cmd
}

// describeDemoted returns the output of 'katakv demote': the cluster is a standby of url, and whether its data is first
// replaced by a full copy of the new primary (a base copy).
func describeDemoted(url string, done *standby.Demoted) string {
	switch {
	case done.Already:
		return "This cluster is already a standby of " + url + "."
	case done.BaseCopy:
		return "This cluster is now a standby of " + url + ".\n" +
			"A base copy is replacing its data: 'katakv status' shows when that is complete."
	}
	return "This cluster is now a standby of " + url + ". It needs no base copy."
}
