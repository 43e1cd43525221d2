package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// defaultShrinkNodes is the size of a cluster in which every node has all data.
	defaultShrinkNodes = 3
	// steadyTime is longer than all nodes need to notice a failure. Until they have, the controller could remove the
	// replicas of a working node first, and leave shards with a quorum that includes the failed one.
	steadyTime = 3 * time.Second
)

const afterShrink = `Done: %v is the only node, and has the only copy of the data. Next:
  1. Delete the other containers or services, and their volumes.
  2. Restart this node without KATAKV_PEERS.
  3. To return from redis-server to Redis, run SHUTDOWN SAVE, and start Redis on the same volume.
When two empty nodes join, the cluster gets three replicas again.
`

type shrinkFlags struct {
	changeFlags
	yes      bool
	maxNodes int
}

func newShrinkCommand() *cobra.Command {
	f := &shrinkFlags{}
	cmd := &cobra.Command{
		Use:   "shrink",
		Short: "Move all data to one node, and remove all other nodes",
		Long: `Return to a single node. Run it on the node that stays, or name that node with --addr. Without --yes, it
only shows what it would do, and exits with code 1.

Clients keep working. The other nodes close their clients' connections and exit, and cannot start again with the same
data. A minority of the nodes may be down, but do not stop another while the command runs. If it is interrupted, run it
again. When two nodes join later, the cluster gets three replicas again.`,
		Example: `  katakv shrink
  katakv shrink --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.node.add(cmd)
	f.node.addr.resolver.SameNode = true
	cmd.Flag("addr").Usage = "any client port of the node that stays, HOST:PORT" + addressDefault
	cmd.Flag("timeout").Usage = "request timeout; if given, also limits each wait"
	cmd.Flags().BoolVar(&f.yes, "yes", false, "remove the other nodes")
	cmd.Flags().IntVar(&f.maxNodes, "max-nodes", defaultShrinkNodes, "refuse a cluster with more nodes")
	return cmd
}

func (f *shrinkFlags) run(cmd *cobra.Command) error {
	if strings.ContainsAny(f.node.addr.given, ", ") {
		return usagef("--addr names the node that stays: pass a single address")
	}
	view, err := f.node.view(cmd.Context())
	if err != nil {
		return err
	}
	keep, out := view.Self, cmd.OutOrStdout()
	if len(view.Nodes) > 1 {
		_, _ = io.WriteString(out, describeShrink(view)) // the last line reports an error
		if err := f.confirm(cmd.Context(), view); err != nil {
			return err
		}
	}
	for len(view.Nodes) > 1 {
		if _, err := f.submit(cmd, placement.Change{Shrink: &placement.Shrink{Keep: keep}}); err != nil {
			return err
		}
		if view, err = f.removeOthers(cmd, keep); err != nil {
			return fmt.Errorf("%w\nTo continue, run the command again on %v", err, keep)
		}
	}
	_, err = fmt.Fprintf(out, afterShrink, keep)
	return err
}

// confirm returns nil if the flags allow the cluster to shrink, once it is safe to begin.
func (f *shrinkFlags) confirm(ctx context.Context, view *adminapi.ClusterView) error {
	if nodes := len(view.Nodes); nodes > f.maxNodes {
		return fmt.Errorf("nothing was changed, because the cluster has %d nodes: if %v can take all their data and "+
			"load, add --max-nodes %[1]d", nodes, view.Self)
	}
	if !f.yes {
		return errors.New("nothing was changed: to proceed, add --yes")
	}
	return f.awaitSteadyNodes(ctx, view)
}

// removeOthers removes the nodes other than keep once they are drained, and returns the state afterwards. A node that
// has joined or returned meanwhile may remain.
func (f *shrinkFlags) removeOthers(cmd *cobra.Command, keep katakv.NodeID) (*adminapi.ClusterView, error) {
	view, err := waitSettled(cmd, &f.node, nil, awaitedShards)
	if err != nil {
		return nil, err
	}
	for i := range view.Nodes {
		if n := &view.Nodes[i]; n.ID != keep && n.Replicas == 0 {
			if _, err := f.submit(cmd, placement.Change{RemoveNode: &placement.RemoveNode{ID: n.ID}}); err != nil {
				return nil, err
			}
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "Removed %v.\n", n.ID)
		}
	}
	return f.node.view(cmd.Context())
}

// describeShrink says what happens to each node.
func describeShrink(view *adminapi.ClusterView) string {
	var rows [][]string
	for i := range view.Nodes {
		n, fate := &view.Nodes[i], "will be removed"
		if n.ID == view.Self {
			fate = "stays, with the only copy of all data"
		} else if n.Silent {
			fate = "is unreachable, and will be removed"
		}
		rows = append(rows, []string{n.ID.String(), n.Addresses.Peer, fate})
	}
	return strings.Join(aligned(rows, 0), "\n") + "\n"
}

// awaitSteadyNodes waits until the same nodes have been unreachable for steadyTime, and all shards are available.
func (f *shrinkFlags) awaitSteadyNodes(ctx context.Context, before *adminapi.ClusterView) error {
	same := func(a, b adminapi.NodeRow) bool { return a.ID == b.ID && a.Silent == b.Silent }
	for since := time.Now(); ; {
		if err := clock.Sleep(ctx, settleInterval); err != nil {
			return err
		}
		view, err := f.node.view(ctx)
		switch {
		case err != nil:
			return err
		case view.Self != before.Self:
			return errors.New("several nodes answer at this address: give --addr of the node that stays")
		case !slices.EqualFunc(view.Nodes, before.Nodes, same):
			before, since = view, time.Now()
		case time.Since(since) < steadyTime:
		case view.Ready:
			return nil
		case time.Since(since) > f.node.timeout:
			return fmt.Errorf("%s: start a majority of the nodes, or see 'katakv recover --help'", view.Problem)
		}
	}
}
