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
	"github.com/katakv/katakv/internal/placement"
)

const (
	// settleInterval is the time between two requests for the state of the cluster.
	settleInterval = 200 * time.Millisecond
	// settleTimeout is how long the node may not answer before waitSettled gives up, unless --timeout is given.
	settleTimeout = 30 * time.Second
	// waitNotice is how long waitSettled waits for leaders and nodes before it writes the reason. Elections take less.
	waitNotice = 3 * time.Second
)

// waitSettled waits until no move is under way or planned and awaited returns "", and then returns the state of the
// cluster. awaited returns the reason to wait longer. waitSettled shows progress on a terminal, and writes it to asJSON
// unless that is nil. If --timeout is given, it limits the whole wait.
func waitSettled(cmd *cobra.Command,
	node *httpFlags, asJSON io.Writer, awaited func(*adminapi.ClusterView) string,
) (*adminapi.ClusterView, error) {
	p := progress{w: cmd.ErrOrStderr(), terminal: isTerminal(cmd.ErrOrStderr()), json: asJSON}
	ctx, limited := cmd.Context(), cmd.Flags().Changed("timeout")
	if limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, node.timeout)
		defer cancel()
	}
	began := time.Now()
	answered, ready := began, began
	reason := "no node has answered"
	for {
		view, err := node.view(ctx)
		refused, _ := adminapi.Refused(err)
		switch {
		case err == nil && view.Settings.Hold && view.Moving == 0 && view.Planned > 0:
			return nil, fmt.Errorf("%d replica moves are planned, but moves are paused: "+
				"resume them with 'katakv set hold=false'", view.Planned)
		case err == nil:
			answered, reason = time.Now(), awaited(view)
			if err := p.show(view); err != nil || reason == "" && view.Moving+view.Planned == 0 {
				return view, err
			}
			if reason == "" {
				ready, reason = answered, fmt.Sprintf("%d replica moves remain", view.Moving+view.Planned)
			} else if answered.Sub(ready) > waitNotice {
				p.say("Waiting: " + reason + ".")
			}
		case refused || !limited && time.Since(answered) > settleTimeout:
			return nil, err
		case !errors.Is(err, context.DeadlineExceeded):
			reason = err.Error()
		}
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return nil, fmt.Errorf("gave up after %v: %s", node.timeout, reason)
			}
			return nil, ctx.Err()
		case <-time.After(settleInterval):
		}
	}
}

// awaitedShards returns which shards take no writes, or "" if all do.
func awaitedShards(view *adminapi.ClusterView) string { return view.Problem }

// awaitedNodes returns why no further node may be stopped yet: shards without a leader, nodes that do not answer,
// replicas that lack the latest writes or are on dead nodes. It returns "" if there is no such reason.
func awaitedNodes(view *adminapi.ClusterView) string {
	var silent, lagging, reasons []string
	dead := map[katakv.NodeID]bool{}
	for i := range view.Nodes {
		switch n := &view.Nodes[i]; {
		case n.State == placement.NodeDead.String():
			dead[n.ID] = true
		case n.Silent:
			silent = append(silent, n.ID.String())
		case n.Lagging > 0:
			lagging = append(lagging, n.ID.String())
		}
	}
	if view.Problem != "" {
		reasons = append(reasons, view.Problem)
	}
	if len(silent) > 0 {
		reasons = append(reasons, "there is no answer from "+strings.Join(silent, ", "))
	}
	if len(lagging) > 0 {
		reasons = append(reasons, "replicas on "+strings.Join(lagging, ", ")+" lack the latest writes")
	}
	if slices.ContainsFunc(view.Shards, func(s adminapi.ShardRow) bool { return lostItsMargin(s.Replicas, dead) }) {
		reasons = append(reasons, "stopping another node can lose a quorum until the replicas of dead nodes "+
			"are rebuilt, which needs a spare node")
	}
	return strings.Join(reasons, "; ")
}

// lostItsMargin reports whether a shard has voters on dead nodes, and needs all its others for a quorum.
func lostItsMargin(replicas []placement.Replica, dead map[katakv.NodeID]bool) bool {
	voters, live := 0, 0
	for _, r := range replicas {
		if r.Votes() {
			voters++
			if !dead[r.Node] {
				live++
			}
		}
	}
	return live < voters && live-1 <= voters/2
}
