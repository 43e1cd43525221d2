package main

import "github.com/katakv/katakv/internal/placement"

func drainOperation() *operation {
	return &operation{
		use:   "drain NODE",
		short: "Move all leaders, replicas and clients off a node",
		long: `Move a node's leaders, then its replicas, to other nodes. The node keeps serving clients meanwhile.

Once it has no replicas, the node fails /readyz. After its shutdown-delay, and at least 2 s, it closes the connections
of its plain port between commands. Finish with 'katakv remove', or cancel with 'katakv undrain'.

A drain is rejected if fewer nodes than the replication factor would remain.`,
		example: `  katakv drain n4 --wait && katakv remove n4`,
		parse:   stateParser(placement.NodeDraining),
	}
}

// stateParser returns a parse function whose change gives the node in the first argument the state.
func stateParser(state placement.NodeState) func([]string) (placement.Change, error) {
	return func(args []string) (placement.Change, error) {
		id, err := parseNode(args[0])
		return placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: state}}, err
	}
}
