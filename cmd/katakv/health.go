package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
)

func newHealthCommand() *cobra.Command {
	var node httpFlags
	var ready bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that a node answers, for containers and scripts",
		Long: `Check that a node answers on its HTTP port. The exit code is 0 if it does, and nothing is printed.

With --ready the node must also be part of a cluster, and its replicas must have the latest writes. That is about this
node alone: 'katakv status' shows whether the cluster takes writes. Do not restart a node because it is not ready: it
waits for other nodes.`,
		Example: `  katakv health --addr 127.0.0.1:7400
  katakv health --ready || echo "the next node must not be stopped yet"`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), node.timeout)
			defer cancel()
			path := "/healthz"
			if ready {
				path = "/readyz"
			}
			var answer struct{ Status string }
			return adminapi.Fetch(ctx, node.address(), path, &answer)
		},
	}
	node.add(cmd)
	// The check is about one node: no other may answer in its place.
	node.addr.given, node.addr.resolver.SameNode = serveAddresses.HTTP, true
	addr := cmd.Flags().Lookup("addr")
	addr.DefValue, addr.Usage = serveAddresses.HTTP, "any client port of the node"
	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue = healthTimeout.String()
	node.timeout = healthTimeout
	cmd.Flags().BoolVar(&ready, "ready", false,
		"the node must also take part in a cluster, and its replicas must have the latest writes")
	return cmd
}

// healthTimeout is the default of health's --timeout. It is short, since containers are checked every few seconds.
const healthTimeout = 3 * time.Second
