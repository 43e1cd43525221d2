package main

import (
	"context"
	"fmt"
	"strconv"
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
	// notableScripts is how many cross-shard scripts are added up. At crossShardShare of all commands or more, they
	// take most of the CPU time, since each costs about four times as much as in one shard.
	notableScripts, crossShardShare = 20, 0.2
)

// notableKeys returns optional lines for 'katakv status': the hottest and the largest key that the user may see, and
// advice if cross-shard scripts dominate the load. It returns none if the request fails, as it does on nodes of earlier
// releases.
func (f *httpFlags) notableKeys(ctx context.Context, view *adminapi.ClusterView) (text string) {
	ctx, cancel := context.WithTimeout(ctx, min(f.timeout, notableKeysTimeout))
	defer cancel()
	var s activity.Summary
	if adminapi.Fetch(ctx, f.address(), httpapi.ActivityPath+"?limit="+strconv.Itoa(notableScripts), &s) != nil {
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
// scripts are a large share of the load, and the cluster has no more nodes than replicas. Every node then holds all
// data anyway, so sharding adds no storage capacity and only makes those scripts slower.
func crossShardAdvice(view *adminapi.ClusterView, s *activity.Summary) string {
	calls := 0.0
	for i := range s.CrossShardScripts {
		calls += s.CrossShardScripts[i].CallsPerSecond
	}
	if calls < minNotableRate || calls < crossShardShare*s.OpsPerSecond ||
		len(view.Nodes) > max(view.Settings.Replicas, view.PendingReplicas) {
		return ""
	}
	return fmt.Sprintf("Cross-shard scripts: %.0f calls/s (%s). They would be several times faster with one shard, "+
		"and every node already holds all data: see \"Return to one shard\" in docs/sizing.md\n",
		calls, shareText(min(calls/max(s.OpsPerSecond, 1), 1)))
}
