package main

import "github.com/katakv/katakv/internal/placement"

func moveOperation() *operation {
	return &operation{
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
	}
}
