package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/placement"
)

// httpFlags are the flags of commands that ask a node over HTTP.
type httpFlags struct {
	addr    nodeAddress
	timeout time.Duration
}

func (f *httpFlags) add(cmd *cobra.Command) {
	f.addr.add(cmd, discovery.HTTP)
	cmd.Flags().DurationVar(&f.timeout, "timeout", 20*time.Second, "how long to wait for an answer")
	addAccess(cmd)
}

// limitWaiting adds to the help of --timeout that together with --wait it limits the whole wait.
func (f *httpFlags) limitWaiting(cmd *cobra.Command) {
	cmd.Flags().Lookup("timeout").Usage = "how long to wait for an answer; if it is given with --wait, for everything"
}

// address returns the address of the node's HTTP port.
func (f *httpFlags) address() string { return f.addr.get() }

// view fetches the state of the cluster as the node knows it.
func (f *httpFlags) view(ctx context.Context) (*adminapi.ClusterView, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	f.addr.resolve(ctx) // --wait may have begun before the node was running
	view := &adminapi.ClusterView{}
	return view, adminapi.Fetch(ctx, f.address(), "/v1/cluster", view)
}

func newStatusCommand() *cobra.Command {
	var node httpFlags
	var asJSON, wait bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes, shards, leaders and moves as one node knows them",
		Long: `Show the cluster as one node knows it: its nodes, every shard with its slots, size, load, leader and
replicas, and moves. A size is what one replica takes on a disk, without the writes of the last minute; operations are
averaged over half a minute; a dash means unknown yet. The exit code is 1 while some shard takes no writes.

With --wait the command first waits until another node may be stopped: every shard takes writes, every node that is not
dead answers, no move is under way or planned, and all replicas have the latest writes.`,
		Example: `  katakv status
  katakv status --addr 10.0.0.1:7300
  katakv status --wait            # before the next node is stopped, as in a rolling upgrade
  katakv status --wait --timeout 5m
  katakv status --json | jq .ready`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			look := func() (*adminapi.ClusterView, error) { return node.view(cmd.Context()) }
			if wait {
				look = func() (*adminapi.ClusterView, error) { return waitSettled(cmd, &node, nil, awaitedNodes) }
			}
			view, err := look()
			if err != nil {
				return err
			}
			if asJSON {
				err = writeJSON(cmd.OutOrStdout(), view)
			} else {
				err = writeStatus(cmd.OutOrStdout(), view)
			}
			if err == nil && !view.Ready {
				err = errSilent
			}
			return err
		},
	}
	node.add(cmd)
	node.limitWaiting(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false,
		"wait until every shard takes writes, every node answers, "+
			"and every replica is where it belongs and has the latest writes")
	addJSONFlag(cmd, &asJSON)
	return cmd
}

// writeStatus writes the state of the cluster as tables.
func writeStatus(w io.Writer, view *adminapi.ClusterView) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(t, "Cluster %s, epoch %d, %d replicas a shard, feature level %d: %s\n",
		view.Cluster, view.Epoch, view.Settings.Replicas, view.FeatureLevel, describeState(view))
	_, _ = fmt.Fprintf(t, "%s\n", describeMoves(view))
	if view.FeatureLevelNote != "" {
		_, _ = fmt.Fprintf(t, "The feature level stays at %d, as %s.\n", view.FeatureLevel, view.FeatureLevelNote)
	}
	_, _ = fmt.Fprint(t, describeFollowed(view, time.Now()), describeArchive(view, time.Now()), describeRoom(view),
		describeLocks(view, time.Now()), describeLimits(view), describeAffinity(view))
	_, _ = fmt.Fprintln(t, describeSilence(view))
	_, _ = fmt.Fprintln(t, "NODE\tSTATE\tZONE\tREPLICAS\tLEADS\tPEER\tCLUSTER\tPLAIN\tHTTP\tVERSION")
	for _, n := range view.Nodes {
		state := n.State
		switch {
		case n.Silent:
			state += ", NO ANSWER"
		case n.Lagging > 0:
			state += fmt.Sprintf(", %d replicas lag", n.Lagging)
		}
		if n.DiskNearlyFull {
			state += ", DISK NEARLY FULL"
		}
		_, _ = fmt.Fprintf(t, "%v\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\n", n.ID, state, n.Zone, n.Replicas, n.Leads,
			n.Addresses.Peer, n.Addresses.Cluster, n.Addresses.Plain, n.Addresses.HTTP, cmp.Or(n.Version, "-"))
	}
	_, _ = fmt.Fprintln(t, "\nSHARD\tSLOTS\tSIZE\tREADS/S\tWRITES/S\tLEADER\tREPLICAS")
	for i := range view.Shards {
		s := &view.Shards[i]
		slots := "(cluster map)"
		if s.Slots != nil {
			slots = s.Slots.String()
		}
		leader := s.Leader.String()
		if s.Down {
			leader += ", NO WRITES"
		}
		_, _ = fmt.Fprintf(t, "%v\t%s\t%s\t%s\t%s\n", s.ID, slots, describeUsage(s.Usage), leader, describeReplicas(s))
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	return nil
}

// describeState returns in a few words whether every shard takes writes, and which nodes are silent or dead.
func describeState(view *adminapi.ClusterView) string {
	silent, _, dead := troubledNodes(view)
	var missing []string
	if len(silent) > 0 {
		missing = append(missing, "no answer from "+strings.Join(silent, ", "))
	}
	if len(dead) > 0 {
		missing = append(missing, strings.Join(dead, ", ")+" dead")
	}
	switch {
	case !view.Ready:
		return "not ready: " + strings.Join(append([]string{view.Problem}, missing...), "; ")
	case len(missing) > 0:
		return strings.Join(missing, "; ") + "; every shard takes writes"
	default:
		return "ready"
	}
}

// troubledNodes returns the nodes that are dead, those of the others that do not answer, and those that answer but have
// replicas without the latest writes.
func troubledNodes(view *adminapi.ClusterView) (silent, lagging, dead []string) {
	for _, n := range view.Nodes {
		switch {
		case n.State == placement.NodeDead.String():
			dead = append(dead, n.ID.String())
		case n.Silent:
			silent = append(silent, n.ID.String())
		case n.Lagging > 0:
			lagging = append(lagging, n.ID.String())
		}
	}
	return silent, lagging, dead
}

// describeMoves returns one line with the number of moves that are under way and planned.
func describeMoves(view *adminapi.ClusterView) string {
	text := "Every replica is where it belongs."
	if view.Moving+view.Planned > 0 {
		text = fmt.Sprintf("%d replicas move, %d more are to.", view.Moving, view.Planned)
	}
	if view.Settings.Hold {
		text += " Moves are on hold: katakv set hold=false lets them go on."
	}
	return text
}

// describeSilence returns one line that says what happens to nodes that do not answer, or "" if all answer.
func describeSilence(view *adminapi.ClusterView) string {
	silent, left := 0, 0
	for _, n := range view.Nodes {
		switch {
		case n.State != placement.NodeActive.String():
		case n.Silent:
			silent++
		default:
			left++
		}
	}
	switch {
	case silent == 0:
		return ""
	case silent > 1 && !view.Ready: // then no node can join, and no replica is rebuilt
		return "Nodes do not answer, and some keys need them: start them again. " +
			"If their disks are lost, see 'katakv recover --help'.\n"
	case left < view.Settings.Replicas:
		return "A node does not answer: start it again, or let another join in its place.\n"
	case view.Settings.Hold:
		return "A node does not answer. Its replicas are not rebuilt while moves are on hold.\n"
	default:
		return fmt.Sprintf("A node does not answer: after %v without one its replicas are rebuilt on others.\n",
			cmp.Or(view.Settings.DeadAfter, placement.DefaultDeadAfter))
	}
}

// describeRoom returns one line that names the nodes whose disks are nearly full, or "" if there are none.
func describeRoom(view *adminapi.ClusterView) string {
	var nodes []string
	for _, n := range view.Nodes {
		if n.DiskNearlyFull {
			nodes = append(nodes, n.ID.String())
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("Nearly full: the disk of %s. Free space there, or add a node: "+
		"where no replica has room, writes are refused.\n",
		strings.Join(nodes, ", "))
}

// describeLocks returns one line that names the shards in which transactions have locked keys for long, or "" if there
// are none.
func describeLocks(view *adminapi.ClusterView, now time.Time) string {
	var locked []string
	for i := range view.Shards {
		if s := &view.Shards[i]; !s.LockedSince.IsZero() {
			locked = append(locked, fmt.Sprintf("%v for %v", s.ID, now.Sub(s.LockedSince).Round(time.Second)))
		}
	}
	if len(locked) == 0 {
		return ""
	}
	return fmt.Sprintf("Unfinished transactions lock keys of %s. Clients that use these get -TRYAGAIN until "+
		"enough nodes hear each other.\n", strings.Join(locked, ", "))
}

// describeUsage returns three columns: size, reads and writes per second.
func describeUsage(u *placement.Usage) string {
	if u == nil {
		return "-\t-\t-"
	}
	return sizeText(u.Bytes) + "\t" + rateText(u.ReadsPerSecond) + "\t" + rateText(u.WritesPerSecond)
}

func describeReplicas(s *adminapi.ShardRow) string {
	replicas := make([]string, len(s.Replicas))
	for i, r := range s.Replicas {
		replicas[i] = r.Node.String()
		switch {
		case r.Leaving:
			replicas[i] += " (leaves)"
		case r.Learner:
			replicas[i] += " (is copied)"
		case r.Quarantined:
			replicas[i] += " (QUARANTINED)"
		}
	}
	if s.Undecided {
		replicas = append(replicas, "NO MAJORITY AGREES: see katakv audit "+s.ID.String())
	}
	return strings.Join(replicas, " ")
}
