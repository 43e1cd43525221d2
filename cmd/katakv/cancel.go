package main

import "github.com/katakv/katakv/internal/placement"

func cancelOperation() *operation {
	return &operation{
		use:   "cancel SHARD",
		short: "Cancel a replica move",
		long: `Cancel a replica move that is still copying data. Run 'katakv set hold=true' first, or the cluster
will schedule the same move again.`,
		example: `  katakv set hold=true && katakv cancel s5`,
		parse: func(args []string) (placement.Change, error) {
			shard, err := parseShard(args[0])
			return placement.Change{CancelMove: &placement.CancelMove{Shard: shard}}, err
		},
	}
}
