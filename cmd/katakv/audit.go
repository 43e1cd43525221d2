package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// auditInterval is the time between two requests for the checksums of an audit that is under way.
const auditInterval = 50 * time.Millisecond

// silenceInterval is the time between two requests that find out which nodes still answer.
const silenceInterval = time.Second

func newAuditCommand() *cobra.Command {
	var node httpFlags
	var asJSON bool
	var patience time.Duration
	cmd := &cobra.Command{
		Use:   "audit [SHARD]",
		Short: "Check that replicas hold identical data",
		Long: `Compare the checksums of a shard's replicas while they serve requests. Without an argument, audit
every shard. A replica that differs from the majority is quarantined and replaced. The cluster also
runs audits in the background.

Unreachable replicas are skipped. The exit code is 1 if a replica differs or could not be compared.`,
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
				audit, err := auditShard(cmd.Context(), &node, shard, patience)
				if err != nil {
					return err
				}
				audits = append(audits, audit)
				if _, err := fmt.Fprintf(out, auditColumns,
					shard, strconv.FormatUint(uint64(audit.Index), 10), audit.describe()); err != nil {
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
	cmd.Flags().DurationVar(&patience, "patience", 30*time.Second,
		"timeout for one shard's checksums; nodes read 32 MiB/s")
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

// auditResult is the result of the audit of one shard.
type auditResult struct {
	*adminapi.Audit
	// Problem says why the shard was not compared.
	Problem string `json:"problem,omitempty"`
}

// auditShard starts the audit of a shard, and waits until every voter on a node that answers has reported its checksum,
// but no longer than patience.
func auditShard(ctx context.Context,
	node *httpFlags, shard katakv.ShardID, patience time.Duration,
) (*auditResult, error) {
	view, err := node.view(ctx)
	if err != nil {
		return nil, err
	}
	row := shardRow(view, shard)
	if row != nil && row.Down {
		return &auditResult{
			Audit:   &adminapi.Audit{Shard: shard, Replicas: []adminapi.AuditReplica{}},
			Problem: "not compared, as it takes no writes",
		}, nil
	}
	ask := func(do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, node.timeout)
		defer cancel()
		return do(ctx)
	}
	var audit *adminapi.Audit
	nodes := make(map[katakv.ReplicaID]katakv.NodeID) // a replica may have left its node before the audit ends
	err = ask(func(ctx context.Context) (err error) {
		audit, err = adminapi.BeginAudit(ctx, node.address(), shard)
		return err
	})
	if err != nil {
		return nil, err
	}
	begun := audit.Index // after a change of leader, replies may be about an earlier audit for a while
	for _, r := range audit.Replicas {
		nodes[r.Replica] = r.Node
	}
	began, looked := time.Now(), time.Now()
	for (!answered(audit, view) || audit.Index < begun) && time.Since(began) < patience {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(auditInterval):
		}
		err = ask(func(ctx context.Context) error {
			audit = &adminapi.Audit{}
			return adminapi.Fetch(ctx, node.address(), fmt.Sprintf("/v1/audit?shard=%d", uint64(shard)), audit)
		})
		if err == nil && time.Since(looked) > silenceInterval { // a node may have stopped since
			view, err = node.view(ctx)
			looked = time.Now()
		}
		if err != nil {
			return nil, err
		}
	}
	for i := range audit.Replicas {
		r := &audit.Replicas[i]
		r.Node = cmp.Or(r.Node, nodes[r.Replica])
	}
	return &auditResult{Audit: audit}, nil
}

func shardRow(view *adminapi.ClusterView, id katakv.ShardID) *adminapi.ShardRow {
	for i := range view.Shards {
		if view.Shards[i].ID == id {
			return &view.Shards[i]
		}
	}
	return nil
}

// answered reports whether every replica has reported its checksum, except those on nodes that are dead or silent.
func answered(audit *adminapi.Audit, view *adminapi.ClusterView) bool {
	for _, r := range audit.Replicas {
		absent := slices.ContainsFunc(view.Nodes, func(n adminapi.NodeRow) bool {
			return n.ID == r.Node && (n.Silent || n.State == placement.NodeDead.String())
		})
		if r.Checksum == "" && !absent {
			return false
		}
	}
	return true
}

// differs reports whether the audit found replicas that are not equal.
func (a *auditResult) differs() bool {
	return a.Undecided || slices.ContainsFunc(a.Replicas, func(r adminapi.AuditReplica) bool { return r.Differs })
}

// partial reports whether some replica could not be compared.
func (a *auditResult) partial() bool {
	return a.Problem != "" ||
		slices.ContainsFunc(a.Replicas, func(r adminapi.AuditReplica) bool { return r.Checksum == "" })
}

// summarize writes how many shards differ or were not fully compared. It returns errSilent if there are any.
func summarize(w io.Writer, audits []*auditResult) error {
	differ, partial := 0, 0
	for _, a := range audits {
		if a.differs() {
			differ++
		}
		if a.partial() {
			partial++
		}
	}
	if differ > 0 {
		_, _ = fmt.Fprintf(w, "\nReplicas differ in %d of %d shards. "+
			"Those that are quarantined are replaced: katakv status --wait shows it.\n",
			differ, len(audits))
	}
	if partial > 0 {
		_, _ = fmt.Fprintf(w, "\nNot everything was compared in %d of %d shards: "+
			"start the nodes that do not answer, then audit again.\n",
			partial, len(audits))
	}
	if differ+partial > 0 {
		return errSilent
	}
	return nil
}

// describe returns the result in one line.
func (a *auditResult) describe() string {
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
	missing, differ := "", ""
	for _, r := range a.Replicas {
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
	if missing != "" {
		found = append(found, "no checksum of"+missing)
	}
	return cmp.Or(strings.Join(found, "; "), "all replicas agree")
}
