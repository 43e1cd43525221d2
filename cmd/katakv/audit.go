package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
)

func newAuditCommand() *cobra.Command {
	var node httpFlags
	var asJSON bool
	var patience time.Duration
	cmd := &cobra.Command{
		Use:   "audit [SHARD]",
		Short: "Check that replicas hold identical data",
		Long: `Compare the checksums of a shard's replicas while they serve requests. Without an argument, audit
every shard. A replica that differs from the majority is quarantined and replaced. The cluster also
runs audits in the background. Each replica also verifies its search indexes, and replaces damaged ones.

Unreachable replicas are skipped. The exit code is 1 if a replica differs, had a damaged search index,
or could not be compared.`,
		Example: `  katakv audit
  katakv audit s5 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			shards, err := auditedShards(cmd.Context(), &node, args)
			if err != nil {
				return err
			}
			out, audits := cmd.OutOrStdout(), []*auditResult{}
			if asJSON {
				out = io.Discard
			}
			_, _ = fmt.Fprintf(out, auditColumns, "SHARD", "INDEX", "RESULT")
			for _, shard := range shards {
				result, err := auditShard(cmd.Context(), node.address(), shard, node.timeout, patience)
				if err != nil {
					return err
				}
				audits = append(audits, result)
				_, err = fmt.Fprintf(out, auditColumns, shard, uint64(result.Index), describeAudit(result))
				if err != nil {
					return fmt.Errorf("write the audits: %w", err)
				}
			}
			if asJSON {
				err = writeJSON(cmd.OutOrStdout(), audits)
			}
			return cmp.Or(err, summarize(out, audits))
		},
	}
	node.add(cmd)
	cmd.Flags().DurationVar(&patience, "patience", 0,
		"timeout for one shard's checksums (default 30s, and 1s for each 4 MiB of the shard)")
	addJSONFlag(cmd, &asJSON)
	return cmd
}

// auditColumns has fixed widths, since each row is written as soon as its shard is audited. They fit any cluster.
const auditColumns = "%-7v %-12v %s\n"

// auditedShards returns the shard that args name, or all shards.
func auditedShards(ctx context.Context, node *httpFlags, args []string) ([]katakv.ShardID, error) {
	if len(args) > 0 {
		shard, err := parseShard(args[0])
		if err != nil {
			return nil, &usageError{err}
		}
		return []katakv.ShardID{shard}, nil
	}
	view, err := node.view(ctx)
	if err != nil {
		return nil, err
	}
	var shards []katakv.ShardID
	for i := range view.Shards {
		shards = append(shards, view.Shards[i].ID)
	}
	return shards, nil
}

// summarize writes the conclusion of 'katakv audit': in how many shards replicas differ, search indexes were damaged,
// or some replicas could not be compared. If there are any, it returns errSilent, for exit code 1 without a further
// message.
func summarize(w io.Writer, audits []*auditResult) error {
	differ, partial, damaged := 0, 0, 0
	for _, a := range audits {
		if a.Differs() {
			differ++
		}
		if a.Partial() {
			partial++
		}
		if a.DamagedIndexes() {
			damaged++
		}
	}
	if damaged > 0 {
		_, _ = fmt.Fprintf(w, "\nSearch indexes were damaged in %d of %d shards, and are being replaced. "+
			"Check the disks of those nodes.\n", damaged, len(audits))
	}
	if differ > 0 {
		_, _ = fmt.Fprintf(w, "\nReplicas differ in %d of %d shards. "+
			"Quarantined replicas are replaced automatically: follow this with 'katakv status --wait'.\n",
			differ, len(audits))
	}
	if partial > 0 {
		_, _ = fmt.Fprintf(w, "\nThe audit is incomplete for %d of %d shards: "+
			"start the unreachable nodes, then audit again. A large shard also needs a longer --patience.\n",
			partial, len(audits))
	}
	if differ+partial+damaged > 0 {
		return errSilent
	}
	return nil
}

// describeAudit returns the result of one shard's audit in one line: the nodes whose replicas differ from the majority,
// had damaged search indexes, or reported no checksum. If no majority agrees, it lists each node's checksum instead.
func describeAudit(a *auditResult) string {
	if a.Problem != "" {
		return a.Problem
	}
	if a.Undecided {
		text := "NO MAJORITY AGREES, and nothing is touched:"
		for _, r := range a.Replicas {
			text += fmt.Sprintf(" %v has %s", r.Node, r.Checksum)
		}
		return text
	}
	missing, differ, damaged := "", "", ""
	for _, r := range a.Replicas {
		if r.DamagedIndexes {
			damaged += " " + r.Node.String()
		}
		switch {
		case r.Checksum == "":
			missing += " " + r.Node.String()
		case r.Differs:
			differ += " " + r.Node.String()
		}
	}
	var found []string
	if differ != "" {
		found = append(found, "DIFFERS from the majority, and is quarantined:"+differ)
	}
	if damaged != "" {
		found = append(found, "DAMAGED search indexes on"+damaged)
	}
	if missing != "" {
		found = append(found, "no checksum of"+missing)
	}
	return cmp.Or(strings.Join(found, "; "), "all replicas agree")
}
