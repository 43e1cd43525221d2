package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/clusterconfig"
	"github.com/katakv/katakv/internal/placement"
)

// operations are the commands that change the cluster.
var operations = []*operation{
	{
		use:   "drain NODE",
		short: "Move all leaders, replicas and clients off a node",
		long: `Move a node's leaders, then its replicas, to other nodes. The node keeps serving clients meanwhile.

Once it has no replicas, the node fails /readyz. After its shutdown-delay, and at least 2 s, it closes the connections
of its plain port between commands. Finish with 'katakv remove', or cancel with 'katakv undrain'.

A drain is rejected if fewer nodes than the replication factor would remain.`,
		example: `  katakv drain n4 --wait && katakv remove n4`,
		parse:   stateParser(placement.NodeDraining),
	},
	{
		use:     "undrain NODE",
		short:   "Cancel a drain and rebalance replicas back to the node",
		example: `  katakv undrain n4`,
		parse:   stateParser(placement.NodeActive),
	},
	{
		use:   "dead NODE",
		short: "Declare a node dead and rebuild its replicas",
		long: `Declare a node dead without waiting for dead-after. Its replicas are rebuilt as soon as other nodes
can take them. A node that is still running becomes active again immediately.

To replace a node whose disk has failed or whose data is corrupt:

  mv DATA DATA.damaged                          # on its machine; delete it after the last step
  katakv serve --data DATA --join HOST:PORT     # its usual flags, and the peer address of another node
  katakv dead NODE --addr HOST:PORT             # the old node's id, and a client port of another node
  katakv status --addr HOST:PORT --wait         # once the new node is listed, wait for rebalancing
  katakv remove NODE --addr HOST:PORT           # remove the old node`,
		example: `  katakv dead n3`,
		parse:   stateParser(placement.NodeDead),
	},
	{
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
	},
	{
		use:   "move SHARD FROM TO",
		short: "Move a replica to another node",
		long: `Move one replica of a shard to another node. If that unbalances the cluster, another replica moves
afterwards. 'katakv plan move' previews this, and 'katakv set hold=true' prevents it.`,
		example: `  katakv move s5 n1 n4 --wait`,
		parse: func(args []string) (placement.Change, error) {
			shard, err := parseShard(args[0])
			if err != nil {
				return placement.Change{}, err
			}
			source, err := parseNode(args[1])
			if err != nil {
				return placement.Change{}, err
			}
			target, err := parseNode(args[2])
			return placement.Change{BeginMove: &placement.BeginMove{Shard: shard, Source: source, Target: target}}, err
		},
	},
	{
		use:   "cancel SHARD",
		short: "Cancel a replica move",
		long: `Cancel a replica move that is still copying data. Run 'katakv set hold=true' first, or the cluster
will schedule the same move again.`,
		example: `  katakv set hold=true && katakv cancel s5`,
		parse: func(args []string) (placement.Change, error) {
			shard, err := parseShard(args[0])
			return placement.Change{CancelMove: &placement.CancelMove{Shard: shard}}, err
		},
	},
	{
		use:   "lead SHARD NODE|auto",
		short: "Pin the leader of a shard to a node, or release it",
		long: `Move the leader of a shard to a node that has one of its replicas. No data is copied, and the transfer
takes a few seconds. Other leaders may move, so that all nodes lead their share.

The leader stays there until you release it with "auto", or that replica moves to another node.
Another node leads while this one is down, draining, slow or nearly out of disk space.`,
		example: `  katakv lead s5 n2
  katakv lead s5 auto`,
		parse: func(args []string) (placement.Change, error) {
			shard, err := parseShard(args[0])
			if err != nil {
				return placement.Change{}, err
			}
			leader := &placement.SetLeader{Shard: shard, Pin: true}
			if args[1] != "auto" {
				leader.Node, err = parseNode(args[1])
			}
			return placement.Change{SetLeader: leader}, err
		},
	},
	{
		use:   "split SHARD [SLOT]",
		short: "Split a shard in two",
		long: `Assign the slots from SLOT upward, by default the upper half, to a new shard. No data is copied.
Requests for the new shard wait a fraction of a second for its first election. Its replicas may then
be rebalanced.`,
		example: `  katakv split s5 --wait
  katakv split s5 4000`,
		parse: func(args []string) (placement.Change, error) {
			shard, err := parseShard(args[0])
			if err != nil {
				return placement.Change{}, err
			}
			split := &placement.SplitShard{Shard: shard}
			if len(args) > 1 {
				at, err := strconv.ParseUint(args[1], 10, 16)
				if err != nil || at == 0 || at >= katakv.SlotCount {
					return placement.Change{}, fmt.Errorf("%q is not a valid split point: choose a slot from 1 to %d",
						args[1], katakv.SlotCount-1)
				}
				split.At = katakv.Slot(at)
			}
			return placement.Change{SplitShard: split}, nil
		},
	},
	setOperation(),
}

// stateParser returns a parse function whose change gives the node in the first argument the state.
func stateParser(state placement.NodeState) func([]string) (placement.Change, error) {
	return func(args []string) (placement.Change, error) {
		id, err := parseNode(args[0])
		return placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: state}}, err
	}
}

// parseNode reads "n4" or "4".
func parseNode(text string) (katakv.NodeID, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "n"), 10, 64)
	if err != nil || id == 0 {
		return 0, fmt.Errorf("%q is not a node id: use the form n4", text)
	}
	return katakv.NodeID(id), nil
}

// parseShard reads "s4" or "4".
func parseShard(text string) (katakv.ShardID, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "s"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a shard id: use the form s4", text)
	}
	return katakv.ShardID(id), nil
}

// setOperation describes 'katakv set' and its preview, 'katakv plan set'. The help lists every cluster setting, and the
// arguments become one change of the cluster map.
func setOperation() *operation {
	long := strings.Builder{}
	long.WriteString("Change settings of the running cluster. Several settings are applied atomically;\n" +
		"follow and read-only must be set alone.\n")
	for _, s := range placement.SettingTable {
		fmt.Fprintf(&long, "\n  %s=%s (default %s)\n      %s", s.Name, s.Kind(), s.Default, s.Usage)
	}
	return &operation{
		use:   "set NAME=VALUE...",
		short: "Change a setting of the running cluster",
		long:  long.String(),
		example: `  katakv set replicas=5 --wait
  katakv set hold=true
  katakv set max-bytes=10GiB maxmemory-policy=allkeys-lru
  katakv set follow=none      # promote a standby
  katakv set follow=resync    # let a standby that has stopped copy a replaced primary`,
		parse: clusterconfig.Parse,
	}
}
