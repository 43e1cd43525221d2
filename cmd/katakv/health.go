package main

import (
	"cmp"
	"context"
	"fmt"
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
		Long: `Exit with code 0 if the node responds. The only output is a warning if the node
listens for remote clients but refuses them, because it has no password.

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
			if !cmd.Flags().Changed("addr") {
				node.addr.given = cmp.Or(configuredHTTPAddress(), accessOf(ctx).localServer, serveAddresses.HTTP)
			}
			var answer struct{ Warning string }
			err := adminapi.Fetch(ctx, node.address(), path, &answer)
			if answer.Warning != "" {
				_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "katakv: warning: "+answer.Warning)
			}
			return err
		},
	}
	node.add(cmd)
	// The check is about one node: no other may answer in its place.
	node.addr.resolver.SameNode = true
	cmd.Flags().Lookup("addr").Usage = "any client port of the node (default: $KATAKV_HTTP_LISTEN, else " +
		"the container's redis-server, else " + serveAddresses.HTTP + ")"
	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue = healthTimeout.String()
	node.timeout = healthTimeout
	cmd.Flags().BoolVar(&ready, "ready", false,
		"also require cluster membership and up-to-date replicas")
	return cmd
}

// healthTimeout is the default of health's --timeout. It is short, since containers are checked every few seconds.
const healthTimeout = 3 * time.Second
