package main

import (
	"fmt"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

func splitOperation() *operation {
	return &operation{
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
					return placement.Change{}, fmt.Errorf("%q is no slot at which a shard can be split: "+
						"choose one from 1 to %d",
						args[1], katakv.SlotCount-1)
				}
				split.At = katakv.Slot(at)
			}
			return placement.Change{SplitShard: split}, nil
		},
	}
}
