package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// newPlanCommand builds 'katakv plan', with a subcommand for each cluster operation. A subcommand sends the same change
// as the real command, but the node only returns the plan and applies nothing.
func newPlanCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan COMMAND",
		Short: "Preview a cluster change",
		Long: `Show which shards a change would split, which replicas it would copy or remove, its size and duration,
and the fault tolerance while it runs. Nothing is changed. Sizes are estimates that exclude the last
minute's writes. With --json, the output is a plan for 'katakv apply'.`,
		Example: `  katakv plan drain n4
  katakv plan join                # preview adding a node
  katakv plan splits --json | katakv apply -
  katakv plan set replicas=5 --json >plan.json && katakv apply plan.json`,
		RunE: group,
	}
	for _, o := range append(slices.Clone(operations), joinOperation(), splitsOperation()) {
		var node httpFlags
		var asJSON bool
		sub := o.command(func(cmd *cobra.Command, change placement.Change) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), node.timeout)
			defer cancel()
			plan, err := adminapi.Change(ctx, node.address(), change, false)
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), plan)
			}
			return writePlan(cmd.OutOrStdout(), plan, "Plan")
		})
		node.add(sub)
		addJSONFlag(sub, &asJSON)
		cmd.AddCommand(sub)
	}
	return cmd
}

// joinOperation describes 'katakv plan join', which previews the rebalancing to a new node by adding a placeholder node
// to the plan. There is no 'katakv join': nodes join by themselves.
func joinOperation() *operation {
	return &operation{
		use:     "join [ZONE]",
		short:   "Preview rebalancing to a new node",
		example: "  katakv plan join\n  katakv plan join rack-3",
		parse: func(args []string) (placement.Change, error) {
			nowhere := placement.Addresses{
				Peer: "a-new-node:1", Cluster: "a-new-node:2",
				Plain: "a-new-node:3", HTTP: "a-new-node:4",
			}
			add := &placement.AddNode{Token: "planned", Addresses: nowhere}
			if len(args) > 0 {
				add.Zone = args[0]
			}
			return placement.Change{AddNode: add}, nil
		},
	}
}

// splitsOperation describes 'katakv plan splits'. Its change names no shard, which asks the cluster to find the shards
// that should be split. It exists only as a preview; 'katakv apply' executes the plan.
func splitsOperation() *operation {
	return &operation{
		use:   "splits",
		short: "Suggest splits for large or busy shards",
		long: `Suggest split points for shards that are large (split-bytes, by default 4 GiB on disk) or busy
(10,000 ops/s and half of a node's load). A shard is omitted if a split would not help, as with a
single hot key.

Execute the plan with 'katakv apply', or enable automatic splits with 'katakv set auto-split=true'.`,
		example: `  katakv plan splits
  katakv plan splits --json | katakv apply - --wait`,
		parse: func([]string) (placement.Change, error) {
			return placement.Change{SplitShards: &placement.SplitShards{}}, nil
		},
	}
}
