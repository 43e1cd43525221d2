package main

import "github.com/spf13/cobra"

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Create or inspect a cluster",
		RunE:  group,
	}
	cmd.AddCommand(newClusterCreateCommand(), newStatusCommand())
	return cmd
}
