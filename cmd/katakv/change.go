package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/placement"
)

// operation describes a command that changes the cluster. It is used twice: `katakv drain n4` makes the change, and
// `katakv plan drain n4` shows what it would do.
type operation struct {
	use, short, long, example string
	// parse returns the change that the arguments ask for. Their number fits use, where those in brackets are optional.
	parse func(args []string) (placement.Change, error)
}

// command builds the cobra command of the operation. It parses the arguments into a change of the cluster map and
// passes that to run, which applies or previews it.
func (o *operation) command(run func(*cobra.Command, placement.Change) error) *cobra.Command {
	// The usage line gives the number of arguments: each word after the name is one, and those in brackets are
	// optional.
	most := strings.Count(o.use, " ")
	count := cobra.RangeArgs(most-strings.Count(o.use, "["), most)
	if strings.HasSuffix(o.use, "...") {
		count = cobra.MinimumNArgs(most)
	}
	return &cobra.Command{
		Use: o.use, Short: o.short, Long: o.long, Example: o.example,
		Args: count,
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := o.parse(args)
			if err != nil {
				return &usageError{err}
			}
			return run(cmd, change)
		},
	}
}

// changeFlags are the flags of every command that changes the cluster.
type changeFlags struct {
	node         httpFlags
	wait, asJSON bool
}

func (f *changeFlags) add(cmd *cobra.Command) {
	f.node.add(cmd)
	f.node.describeWaitTimeout(cmd)
	cmd.Flags().BoolVar(&f.wait, "wait", false,
		"show progress until rebalancing has finished; with --json, one line per update")
	addJSONFlag(cmd, &f.asJSON)
}

// newChangeCommands returns the commands that apply a change to the cluster, such as drain, move and split. Their
// previews are under 'katakv plan'.
func newChangeCommands() []*cobra.Command {
	var commands []*cobra.Command
	for _, o := range operations {
		f := &changeFlags{}
		cmd := o.command(f.apply)
		f.add(cmd)
		commands = append(commands, cmd)
	}
	return commands
}

// apply submits a change of the cluster map, and prints the replica moves that follow from it. The moves run in the
// background. With --wait, apply shows their progress and returns once all have finished and every shard accepts
// writes.
func (f *changeFlags) apply(cmd *cobra.Command, change placement.Change) error {
	plan, err := f.submit(cmd, change)
	if err != nil {
		return err
	}
	// With --json, progress updates follow the plan on standard output. Otherwise jsonUpdates stays nil.
	var jsonUpdates io.Writer
	switch {
	case f.asJSON:
		jsonUpdates = cmd.OutOrStdout()
		err = writeJSON(jsonUpdates, plan)
	case f.wait:
		err = writePlan(cmd.OutOrStdout(), plan, "Begun")
	default:
		err = writePlan(cmd.OutOrStdout(), plan, "Done")
	}
	if err != nil || !f.wait {
		return err
	}
	// awaitedShards extends the wait beyond the last move, for as long as a shard accepts no writes.
	if _, err = waitSettled(cmd, &f.node, jsonUpdates, awaitedShards); err == nil && !f.asJSON {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), "\nDone: rebalancing is complete.")
	}
	return err
}

// maxMovesShown bounds the table of moves, so that the plan of a large cluster fits a screen.
const maxMovesShown = 20

// writePlan prints the plan of a cluster change as text: its summary after heading, its cost, the replica moves, the
// fault tolerance during the change, and the risks. A long list of moves is cut at maxMovesShown, unless that would
// hide only one.
func writePlan(w io.Writer, plan *adminapi.Plan, heading string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(t, "%s: %s.\n", heading, plan.Summary)
	writeSplits(t, plan)
	switch {
	case len(plan.Moves)+len(plan.Waiting) == 0:
		_, _ = fmt.Fprintln(t, "No replica has to move.")
	case len(plan.Moves) == 0:
		_, _ = fmt.Fprint(t, "No replica can move yet.\n\n")
		writeNodes(t, plan)
	default:
		_, _ = fmt.Fprintf(t, "%s\n\n", describeCost(plan))
		writeNodes(t, plan)
	}
	writeMoves(t, "", plan.Moves)
	writeMoves(t, "Waiting for disk space:\n", plan.Waiting)
	if len(plan.Moves) > 0 && plan.Spare > 0 {
		_, _ = fmt.Fprintf(t, "\nDuring the change, all shards tolerate the failure of any %s.\n",
			nodesText(plan.Spare))
	}
	for _, risk := range plan.Risks {
		_, _ = fmt.Fprintf(t, "Note: %s.\n", risk)
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the plan: %w", err)
	}
	return nil
}

// describeCost returns how many replicas and bytes a plan copies, and how long that takes.
func describeCost(plan *adminapi.Plan) string {
	copies := 0
	for i := range plan.Moves {
		// A move without a target only removes a replica.
		if plan.Moves[i].Target != 0 {
			copies++
		}
	}
	text := fmt.Sprintf("%s will be copied and %d removed.", english.Count(copies, "replica"), len(plan.Moves)-copies)
	if !plan.BySize {
		text += fmt.Sprintf(" The minimum is %s.", english.Count(plan.Least, "move"))
	}
	switch cost := plan.Cost; {
	case copies == 0:
		return text
	case cost == nil:
		return text +
			"\nSize and duration are unknown: some shards have not been measured yet."
	case cost.Measured:
		return text + fmt.Sprintf("\nCopying %s takes about %s at recent rates.",
			sizeText(cost.Bytes), secondsText(cost.Seconds))
	default:
		return text + fmt.Sprintf("\nCopying %s takes %s at the full copy-rate.",
			sizeText(cost.Bytes), secondsText(cost.Seconds))
	}
}

// writeNodes writes a table row for each node, with its replicas, leaders, bytes and free space before and after a
// plan, and its present load.
func writeNodes(w io.Writer, plan *adminapi.Plan) {
	_, _ = fmt.Fprintln(w, "NODE\tREPLICAS\tLEADS\tDATA\tFREE\tOPS/S")
	for _, n := range plan.Nodes {
		_, free, operations := usageCells(n.Usage)
		if n.Usage != nil && n.Usage.Disk != (placement.Disk{}) {
			free += " -> " + sizeText(n.Usage.Disk.FreeBytes+n.Before.Bytes-n.After.Bytes)
		}
		_, _ = fmt.Fprintf(w, "%v\t%d -> %d\t%d -> %d\t%s -> %s\t%s\t%s\n",
			n.ID, n.Before.Replicas, n.After.Replicas, n.Before.Leads, n.After.Leads,
			sizeText(n.Before.Bytes), sizeText(n.After.Bytes), free, operations)
	}
}

// writeMoves writes a table of moves below a title, unless there are none.
func writeMoves(w io.Writer, title string, moves []adminapi.Move) {
	if len(moves) > 0 {
		_, _ = fmt.Fprintf(w, "\n%s%s\n", title, strings.Join(moveColumns, "\t"))
	}
	for i := range moves {
		if i == maxMovesShown && len(moves) > maxMovesShown+1 {
			_, _ = fmt.Fprintf(w, "and %d more: see --json\n", len(moves)-i)
			break
		}
		_, _ = fmt.Fprintln(w, strings.Join(moveCells(&moves[i]), "\t"))
	}
}

func nodeOrNone(id katakv.NodeID) string {
	if id == 0 {
		return "-"
	}
	return id.String()
}

// submit sends a change to the cluster to be applied, and returns its plan. The removal of a node is rejected while
// that node still hands off its clients, so submit retries it. The loop needs no pause: the server waits before each
// such rejection.
func (f *changeFlags) submit(cmd *cobra.Command, change placement.Change) (*adminapi.Plan, error) {
	for {
		ctx, cancel := context.WithTimeout(cmd.Context(), f.node.timeout)
		plan, err := adminapi.Change(ctx, f.node.address(), change, true)
		cancel()
		if change.RemoveNode == nil || adminapi.DetailOf(err) != adminapi.DetailHandOffPending {
			return plan, err
		}
		cmd.PrintErrf("Waiting: node %v is still handing off its clients.\n", change.RemoveNode.ID)
	}
}
