package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// watchInterval is the time between two requests for the state of the local cluster.
	watchInterval = 500 * time.Millisecond

	// watchTimeout bounds the request to one node, which may be paused.
	watchTimeout = 400 * time.Millisecond
)

// watch writes a line for each event and each change of the cluster's state, until ctx ends.
func watch(ctx context.Context, w io.Writer, c *localcluster.Cluster, events <-chan localcluster.Event) {
	say := func(format string, args ...any) {
		_, _ = fmt.Fprintf(w, "%s  %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
	}
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	lastState := ""
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-events:
			say("%s", describeEvent(e))
		case <-ticker.C:
			if now := clusterSummary(ctx, c); now != lastState && ctx.Err() == nil {
				say("%s", now)
				lastState = now
			}
		}
	}
}

// describeEvent returns the line that 'katakv up' prints when the process of a node ends or is restarted.
func describeEvent(e localcluster.Event) string {
	switch {
	case e.Started:
		return fmt.Sprintf("node n%d was restarted as process %d", e.Node.ID, e.Node.PID())
	case e.Hung:
		return fmt.Sprintf("node n%d hung and was killed by sentinel-watchdog (log: %s)", e.Node.ID, e.Node.Log)
	case e.Err != nil:
		return fmt.Sprintf("node n%d ended: %v (log: %s)", e.Node.ID, e.Err, e.Node.Log)
	default:
		return fmt.Sprintf("node n%d stopped", e.Node.ID)
	}
}

// clusterSummary returns a one-line summary of the local cluster for 'katakv up': its state, first problem, leaders
// per node and epoch, from the first node that answers. It also tries nodes whose process has ended,
// since the user may have restarted them by hand.
func clusterSummary(ctx context.Context, c *localcluster.Cluster) string {
	for _, n := range c.Nodes {
		view, err := adminapi.FetchCluster(ctx, n.HTTP, watchTimeout)
		switch refused, _ := adminapi.Refused(err); {
		case refused:
			return "the cluster requires a password: pass --" + passwordFileVariable +
				" FILE to see its status here"
		case err != nil:
			continue
		}
		leaders := make([]string, len(view.Nodes))
		for i, row := range view.Nodes {
			leaders[i] = fmt.Sprintf("%v %d", row.ID, row.Leads)
		}
		state := describeState(view)
		if len(view.Problems) > 0 {
			state += ": " + view.Problems[0].Summary
		}
		return fmt.Sprintf("%s; leaders: %s; epoch %d", state, strings.Join(leaders, ", "), view.Epoch)
	}
	return "no node is reachable"
}
