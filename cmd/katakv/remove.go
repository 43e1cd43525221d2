package main

import "github.com/katakv/katakv/internal/placement"

func removeOperation() *operation {
	return &operation{
		use:   "remove NODE",
		short: "Remove a node without replicas from the cluster",
		long: `Remove a drained node, or a dead node whose replicas were rebuilt elsewhere. Its id is never reused.

If the node is running, the command waits until it has handed off its clients. The node then exits, and cannot start
again with the same data directory.`,
		example: `  katakv drain n4 --wait && katakv remove n4`,
		parse: func(args []string) (placement.Change, error) {
			id, err := parseNode(args[0])
			return placement.Change{RemoveNode: &placement.RemoveNode{ID: id}}, err
		},
	}
}
