package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

// auditPollInterval is the time between two requests for the checksums of an audit that is under way.
const auditPollInterval = 50 * time.Millisecond

// silenceInterval is the time between two requests that find out which nodes still answer.
const silenceInterval = time.Second

// auditResult is the result of the audit of one shard.
type auditResult struct {
	*adminapi.Audit
	// Problem says why the shard was not compared.
	Problem string `json:"problem,omitempty"`
}

// auditPatience returns how long the checksums of a shard may take. Nodes read 32 MiB/s of records, which take much
// less on the disk if they compress well.
func auditPatience(view *adminapi.ClusterView, shard katakv.ShardID) time.Duration {
	const least, bytesPerSecond = 30 * time.Second, 4 << 20
	for _, s := range view.Shards {
		if s.ID == shard && s.Usage != nil {
			return least + time.Duration(s.Usage.Bytes/bytesPerSecond)*time.Second
		}
	}
	return least
}

// auditShard starts the audit of a shard, and waits until every voter on a node that answers has reported its checksum,
// but no longer than patience, or auditPatience if that is zero. address is the HTTP port of any node, and timeout
// bounds each request to it.
func auditShard(
	ctx context.Context, address string, shard katakv.ShardID, timeout, patience time.Duration,
) (*auditResult, error) {
	view, err := adminapi.FetchCluster(ctx, address, timeout)
	if err != nil {
		return nil, err
	}
	// An audit is an entry in the shard's log, so it cannot start in a shard that accepts no writes.
	if slices.ContainsFunc(view.Shards, func(s adminapi.ShardRow) bool { return s.ID == shard && s.Down }) {
		return &auditResult{
			Audit:   &adminapi.Audit{Shard: shard, Replicas: []adminapi.AuditReplica{}},
			Problem: "not compared, as it takes no writes",
		}, nil
	}
	ask := func(do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return do(ctx)
	}
	var audit *adminapi.Audit
	nodes := make(map[katakv.ReplicaID]katakv.NodeID) // a replica may have left its node before the audit ends
	err = ask(func(ctx context.Context) (err error) {
		audit, err = adminapi.BeginAudit(ctx, address, shard)
		return err
	})
	if err != nil {
		return nil, err
	}
	begun := audit.Index // after a change of leader, replies may be about an earlier audit for a while
	for _, r := range audit.Replicas {
		nodes[r.Replica] = r.Node
	}
	patience = cmp.Or(patience, auditPatience(view, shard))
	began, looked := time.Now(), time.Now()
	for (!auditAnswered(audit, view) || audit.Index < begun) && time.Since(began) < patience {
		if err := clock.Sleep(ctx, auditPollInterval); err != nil {
			return nil, err
		}
		err = ask(func(ctx context.Context) error {
			// Decode into a new value, so that fields that the reply omits do not survive from the previous poll.
			audit = &adminapi.Audit{}
			return adminapi.Fetch(ctx, address, fmt.Sprintf("/v1/audit?shard=%d", uint64(shard)), audit)
		})
		if err == nil && time.Since(looked) > silenceInterval { // a node may have stopped since
			view, err = adminapi.FetchCluster(ctx, address, timeout)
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

// auditAnswered reports whether the audit can stop polling: every replica has reported its checksum, except those on
// dead or unreachable nodes, which are not worth waiting for.
func auditAnswered(audit *adminapi.Audit, view *adminapi.ClusterView) bool {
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

// Differs reports whether the audit found replicas that are not equal.
func (a *auditResult) Differs() bool {
	return a.Undecided || slices.ContainsFunc(a.Replicas, func(r adminapi.AuditReplica) bool { return r.Differs })
}

// DamagedIndexes reports whether a replica has found damage in its search indexes.
func (a *auditResult) DamagedIndexes() bool {
	return slices.ContainsFunc(a.Replicas, func(r adminapi.AuditReplica) bool { return r.DamagedIndexes })
}

// Partial reports whether some replica could not be compared.
func (a *auditResult) Partial() bool {
	return a.Problem != "" ||
		slices.ContainsFunc(a.Replicas, func(r adminapi.AuditReplica) bool { return r.Checksum == "" })
}
