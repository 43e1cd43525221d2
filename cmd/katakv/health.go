package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
)

func newHealthCommand() *cobra.Command {
	var node httpFlags
	var ready bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the liveness or readiness of a node",
		Long: `Exit silently with code 0 if the node responds on its HTTP port.

With --ready, the node must also belong to a cluster and its replicas must have caught up. Readiness
depends on other nodes, so do not restart a node because it is not ready. To check the whole
cluster, use 'katakv status'.`,
		Example: `  katakv health --addr 127.0.0.1:7400
  katakv health --ready || echo "the next node must not be stopped yet"`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if strings.Contains(node.addr.given, ",") {
				return usagef("health checks one node: pass a single address, or use 'katakv status'")
			}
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
		"also require cluster membership and up-to-date replicas")
	return cmd
}

// healthTimeout is the default of health's --timeout. It is short, since containers are checked every few seconds.
const healthTimeout = 3 * time.Second
