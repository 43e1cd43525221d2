package main

import "github.com/katakv/katakv/internal/placement"

func deadOperation() *operation {
	return &operation{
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
	}
}
