package main

import (
	"context"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/activity"
)

const (
	// notableKeysTimeout bounds how long these optional lines delay the status.
	notableKeysTimeout = 3 * time.Second
	// minNotableRate, in operations per second, omits the hottest key of a nearly idle cluster.
	minNotableRate = 100
	// crossShardShare is the share of all commands from which cross-shard ones take most of the CPU time, since each
	// costs up to four times as much as in one shard.
	crossShardShare = 0.2
)

// notableKeys returns optional lines for 'katakv status': the hottest and the largest key that the user may see, and
// advice if cross-shard commands dominate the load. It returns none if the request fails.
func (f *httpFlags) notableKeys(ctx context.Context, view *adminapi.ClusterView) (text string) {
	ctx, cancel := context.WithTimeout(ctx, min(f.timeout, notableKeysTimeout))
	defer cancel()
	var s activity.Summary
	if adminapi.Fetch(ctx, f.address(), httpapi.ActivityPath+"?limit=1", &s) != nil {
		return ""
	}
	if len(s.HotKeys) > 0 && s.HotKeys[0].OpsPerSecond >= minNotableRate {
		k := &s.HotKeys[0]
		text = fmt.Sprintf("Hottest key: %s (database %d), %.0f ops/s (%s)",
			k.Key, k.DB, k.OpsPerSecond, shareText(k.Share))
		if k.Client != nil {
			text += ", client " + clientText(k.Client)
		}
		text += "\n"
	}
	if len(s.BigKeys) > 0 {
		k := &s.BigKeys[0]
		text += fmt.Sprintf("Largest key: %s (database %d), %s, %s\n", k.Key, k.DB, k.Type, lengthText(k))
	}
	return text + crossShardAdvice(view, &s)
}

// crossShardAdvice returns a line for 'katakv status' that suggests a single shard, or "". It does so if cross-shard
// commands are a large share of the load, and the cluster has no more nodes than replicas. Every node then holds all
// data anyway, so sharding adds no storage capacity and only makes those commands slower.
func crossShardAdvice(view *adminapi.ClusterView, s *activity.Summary) string {
	calls := s.CrossShardOpsPerSecond
	if calls < minNotableRate || calls < crossShardShare*s.OpsPerSecond ||
		len(view.Nodes) > max(view.Settings.Replicas, view.PendingReplicas) {
		return ""
	}
	return fmt.Sprintf("Cross-shard commands: %.0f ops/s (%s). They would be faster with one shard, "+
		"and every node already holds all data: see \"Return to one shard\" in docs/guides/sizing.md\n",
		calls, shareText(min(calls/max(s.OpsPerSecond, 1), 1)))
}
