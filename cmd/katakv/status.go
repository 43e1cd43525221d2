package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
)

// httpFlags are the flags of commands that ask a node over HTTP.
type httpFlags struct {
	addr    nodeAddress
	timeout time.Duration
}

func (f *httpFlags) add(cmd *cobra.Command) {
	f.addr.add(cmd, discovery.HTTP)
	f.addr.resolver.Tunnel = true
	cmd.Flags().DurationVar(&f.timeout, "timeout", 20*time.Second, "request timeout")
	addAccess(cmd)
}

// describeWaitTimeout changes only the help of --timeout, to say that with --wait it limits the whole wait.
func (f *httpFlags) describeWaitTimeout(cmd *cobra.Command) {
	cmd.Flags().Lookup("timeout").Usage = "request timeout; if given with --wait, limits the whole wait"
}

// address returns the address of the node's HTTP port, or of the Redis port that carries the requests.
func (f *httpFlags) address() string { return f.addr.get() }

// view fetches the state of the cluster as the node knows it.
func (f *httpFlags) view(ctx context.Context) (*adminapi.ClusterView, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	f.addr.resolve(ctx) // --wait may have begun before the node was running
	return adminapi.FetchCluster(ctx, f.address(), f.timeout)
}

func newStatusCommand() *cobra.Command {
	var node httpFlags
	var asJSON, wait, shards bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's problems, nodes and shards",
		Long: `Show the cluster as one node sees it. Problems come first, each with its start time, risk and action.
The hottest and the largest key follow; 'katakv top' has the full lists. The exit code is 1 if a shard is unavailable.
Other problems do not change it.

A shard's size is the disk usage of one replica, excluding the last minute's writes. Rates are 30-second averages.

--wait first waits until it is safe to stop another node: all shards are available, all nodes that are not declared
dead are reachable, no replica moves are running or planned, and all replicas have caught up, also with their search
indexes. If a dead node leaves a shard with a bare quorum, it also waits until that replica is rebuilt.`,
		Example: `  katakv status
  katakv status --addr 10.0.0.1:7300
  katakv status --wait --timeout 5m    # between the nodes of a rolling upgrade
  katakv status --json | jq .problems`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var view *adminapi.ClusterView
			var err error
			if wait {
				view, err = waitSettled(cmd, &node, nil, (*adminapi.ClusterView).RestartBlockers)
			} else {
				view, err = node.view(cmd.Context())
			}
			if err != nil {
				return err
			}
			if out := cmd.OutOrStdout(); asJSON {
				err = writeJSON(out, view)
			} else {
				page := statusPage{view: view, now: time.Now()}
				if !wait {
					page.keys = node.notableKeys(cmd.Context(), view)
				}
				if !shards && isTerminal(out) {
					page.height = terminalHeight(out)
				}
				_, err = io.WriteString(out, page.String())
			}
			if err == nil && !view.Ready {
				err = errSilent
			}
			return err
		},
	}
	node.add(cmd)
	node.describeWaitTimeout(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until it is safe to stop another node")
	cmd.Flags().BoolVar(&shards, "shards", false, "list the shards even if they do not fit the terminal window")
	addJSONFlag(cmd, &asJSON)
	return cmd
}

// statusPage is the text output of the status command.
type statusPage struct {
	view *adminapi.ClusterView
	now  time.Time
	keys string // from notableKeys
	// height is the number of terminal rows; zero: unlimited. The shard table must not push the problems out of view.
	height int
}

// String renders the output of 'katakv status': problems, notes, nodes and shards. If that does not fit the terminal, a
// hint replaces the shard table, so that the problems at the top stay visible.
func (p statusPage) String() string {
	text := describeProblems(p.view, p.now) + "\n"
	if notes := p.keys + describeOperation(p.view, p.now); notes != "" {
		text += notes + "\n"
	}
	text += nodeTable(p.view) + "\n"
	if full := text + shardTable(p.view); p.height == 0 || strings.Count(full, "\n") < p.height {
		return full
	}
	return text + fmt.Sprintf("To list all %d shards: katakv status --shards\n", len(p.view.Shards))
}
