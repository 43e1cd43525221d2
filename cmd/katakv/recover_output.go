package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/ops/recovery/survivor"
)

// writeRecovery prints a plan for recovery from quorum loss, for the operator to review: the surviving and the
// abandoned nodes, the replica from which each shard is recovered, and what may be lost. That replica is the first of
// the shard's Copies.
func writeRecovery(w io.Writer, p *recovery.Plan) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(t, "Cluster %v, last known epoch %d.\n\nNODE\tSTATE\tPEER\n",
		p.Old, p.LastEpoch())
	for _, s := range p.Survivors {
		state := "survives"
		if s.Suspect != "" {
			state = "survives in part"
		}
		_, _ = fmt.Fprintf(t, "%v\t%s\t%s\n", s.Node, state, p.Map.Node(s.Node).Addresses.Peer)
	}
	for _, n := range p.GivenUp {
		_, _ = fmt.Fprintf(t, "%v\tgiven up\t%s\n", n.ID, n.Addresses.Peer)
	}
	_, _ = fmt.Fprintln(t, "\nSHARD\tSLOTS\tVOTERS\tSURVIVORS, WITH LAST TERM/INDEX\tMAY BE LOST")
	for i := range p.Shards {
		s := &p.Shards[i]
		slots := "(cluster map)"
		if s.Slots != nil {
			slots = s.Slots.String()
		}
		_, _ = fmt.Fprintf(t, "%v\t%s\t%d\t%s\t%s\n", s.ID, slots, s.Voters, describeCopies(s), describeLoss(s))
	}
	_, _ = fmt.Fprintln(t)
	for _, s := range p.Survivors {
		if s.Suspect != "" {
			_, _ = fmt.Fprintf(t, "Node %v may have lost acknowledged writes: %s.\n", s.Node, s.Suspect)
		}
	}
	for _, loss := range p.Needs() {
		_, _ = fmt.Fprintln(t, lossMeaning[loss])
	}
	for _, s := range p.Shards {
		if len(s.Copies) > 0 && s.Copies[0].Quarantined {
			_, _ = fmt.Fprintf(t, "Shard %v is recovered from a replica that failed an audit, because no other "+
				"survives. Some records are wrong.\n",
				s.ID)
		}
	}
	if len(p.GivenUp) > 0 {
		_, _ = fmt.Fprintln(t, "Never restart a node that is given up with its old data: that risks a split brain.\n"+
			"If its disk is still readable, include it in the plan.")
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the plan: %w", err)
	}
	return nil
}

var lossMeaning = map[recovery.Loss]string{
	recovery.LossWrites: "lost-writes: shards that lost the majority of their voters " +
		`are recovered from the survivor listed first.
  Acknowledged writes that had not reached it are lost, and cannot be identified. Conversely, a write
  that was reported as failed or unknown may have been applied.`,
	recovery.LossShard: "empty-shards: some shards have no surviving replica. All keys in their slots are lost.",
}

// describeCopies lists a shard's surviving replicas for the recovery plan, each with its node and its last term and
// index. "as" marks a replica of the shard from which this one was split.
func describeCopies(s *recovery.Shard) string {
	copies := make([]string, len(s.Copies))
	for i, c := range s.Copies {
		copies[i] = fmt.Sprintf("%v %d/%d", c.Node, c.Term, c.Index)
		if c.Shard != s.ID {
			copies[i] += fmt.Sprintf(" as %v", c.Shard)
		}
		if c.Quarantined {
			copies[i] += " (QUARANTINED)"
		}
	}
	if len(copies) == 0 {
		return "none"
	}
	return strings.Join(copies, ", ")
}

// describeLoss returns what a shard may lose in a recovery, for the column MAY BE LOST. The meta shard stores the
// cluster map, so it loses changes of the cluster, not keys.
func describeLoss(s *recovery.Shard) string {
	switch {
	case s.ID == katakv.MetaShard && s.Loss == recovery.LossWrites:
		return "the last changes of the cluster"
	case s.Loss == recovery.LossWrites:
		return "the last writes"
	case s.Loss == recovery.LossShard:
		return "EVERYTHING"
	default:
		return "nothing"
	}
}

// writeHowToAccept writes the command that accepts the losses of a plan.
func writeHowToAccept(w io.Writer, p *recovery.Plan, args []string) error {
	_, err := fmt.Fprintf(w, "\nNothing was changed. If you accept that:\n\n"+
		"  katakv recover plan %s --accept %s --out recovery.plan\n",
		strings.Join(args, " "), joinLosses(p.Needs()))
	return err
}

func joinLosses(losses []recovery.Loss) string {
	words := make([]string, len(losses))
	for i, loss := range losses {
		words[i] = string(loss)
	}
	return strings.Join(words, ",")
}

// writeAccepted saves the recovery plan in the file out, and prints the command to run on each surviving node. It
// fails, and saves nothing, unless accept names every kind of data loss that the plan risks.
func writeAccepted(w io.Writer, p *recovery.Plan, accept []string, out string) error {
	losses := make([]recovery.Loss, len(accept))
	for i, word := range accept {
		losses[i] = recovery.Loss(word)
	}
	if err := p.Accept(losses); err != nil {
		return err
	}
	if err := writeFile(out, p); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nThe plan is in %s. No data was changed yet. Next, run this on each surviving node:\n\n",
		out)
	for _, s := range p.Survivors {
		if err == nil {
			_, err = fmt.Fprintf(w, "  katakv recover apply %s DIR    # the data directory of node %v\n", out, s.Node)
		}
	}
	return err
}

// writeApplied prints the result of 'katakv recover apply' on one node: where its previous state is kept, and the next
// steps.
func writeApplied(w io.Writer, p *recovery.Plan, done *survivor.Done) error {
	kept := "The plan was already applied, and nothing was changed."
	if done.Kept != "" {
		kept = "The previous state is kept here. Once the cluster is healthy, delete it with 'katakv recover clean'." +
			"\n\n  " + done.Kept
	}
	_, err := fmt.Fprintf(w, `Node %v now belongs to the recovered cluster %v.
%s

Next: when the plan is applied on every survivor, start them as usual. Empty nodes with a peer list
then join by themselves. Otherwise add new nodes:

  katakv serve --data NEWDIR --join %s
`, done.Node, p.Map.Cluster, kept, p.Map.Node(done.Node).Addresses.Peer)
	return err
}
