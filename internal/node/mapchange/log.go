package mapchange

import (
	"log/slog"

	"github.com/katakv/katakv/internal/placement"
)

// Log logs the differences between two cluster maps that concern operators: nodes, the feature level and shard splits.
// Every node does that, so that each log can be read alone. Moves of replicas are not logged, since operators need not
// act on them: 'katakv status' shows them.
func Log(log *slog.Logger, before, now *placement.Map) {
	for i := range before.Nodes {
		if id := before.Nodes[i].ID; now.Node(id) == nil {
			log.Info("a node was removed from the cluster", "node", id)
		}
	}
	for i := range now.Nodes {
		node := &now.Nodes[i]
		if was := before.Node(node.ID); was == nil {
			log.Info("a node joined the cluster", "node", node.ID, "address", node.Addresses.Peer)
		} else {
			logState(log, was.State, node)
		}
		if node.State == placement.NodeDraining && before.HasReplicas(node.ID) && !now.HasReplicas(node.ID) {
			log.Info("a node is fully drained: stop it, or remove it with 'katakv remove'", "node", node.ID)
		}
	}
	logAffinity(log, before, now)
	if now.FeatureLevel != before.FeatureLevel {
		log.Info("the feature level was raised: nodes can no longer be downgraded", "now", now.FeatureLevel)
	}
	for i := range now.Shards {
		if s := &now.Shards[i]; s.Parent != 0 && before.Shard(s.ID) == nil {
			attrs := []any{"shard", s.Parent, "new", s.ID, "slots", s.Slots}
			if s.SplitReason != "" {
				attrs = append(attrs, "reason", s.SplitReason)
			}
			log.Info("a shard was split", attrs...)
		}
	}
}

// logAffinity logs a new Sentinel master or preferred node.
func logAffinity(log *slog.Logger, before, now *placement.Map) {
	if now.Affinity.Master != before.Affinity.Master {
		log.Info("the Sentinel master has changed", "node", now.Master().ID, "before", before.Master().ID)
	}
	switch preferred := now.Preferred(); preferred {
	case before.Preferred():
	case 0:
		log.Info("leaders are rebalanced across all nodes")
	default:
		log.Info("leaders move to the node whose plain port receives most requests", "node", preferred)
	}
}

// logState logs a new state of a node.
func logState(log *slog.Logger, was placement.NodeState, node *placement.Node) {
	if node.State == was {
		return
	}
	switch node.State {
	case placement.NodeDraining:
		log.Info("a node is being drained: its replicas move to others", "node", node.ID)
	case placement.NodeDead:
		log.Warn("a node is declared dead: its replicas are rebuilt on others. If its data is lost, remove it with "+
			"'katakv remove'; else start it", "node", node.ID)
	default:
		log.Info("a node is active again: replicas are rebalanced onto it", "node", node.ID)
	}
}

// loggedByAll reports whether Log logs a change, on every node that gets the new map.
func loggedByAll(c *placement.Change) bool {
	return c.AddNode != nil || c.UpdateNode != nil || c.SetNodeState != nil || c.RemoveNode != nil ||
		c.SplitShard != nil || c.SplitShards != nil
}
