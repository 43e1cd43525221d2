package main

import "github.com/katakv/katakv/internal/placement"

func undrainOperation() *operation {
	return &operation{
		use:     "undrain NODE",
		short:   "Cancel a drain and rebalance replicas back to the node",
		example: `  katakv undrain n4`,
		parse:   stateParser(placement.NodeActive),
	}
}
