// Package bootstrap creates a cluster from nodes that belong to none. It only decides: requests to nodes go through an
// [Ask] that the caller provides.
//
//	result, err := bootstrap.Create(ctx, client.AskAll, bootstrap.Options{Peers: peers, Cluster: random})
//
// The nodes get the ids 1, 2, ... in the order given. Creation has three steps, each of which can be repeated:
//
//	status     every node reports what it is
//	prepare    every node writes the first cluster map to its disk
//	activate   every node starts to take part, now that all have prepared
//
// # Guarantees
//
// No node is activated before all have prepared. So if one is active and another one empty, the empty one has lost its
// disk, and with it the votes that it gave. It is refused, because under its old id it could vote twice in one term.
//
// An interrupted creation is continued by repeating it, even if two run at the same time: nodes that have prepared
// report the map of the first run. No node is changed unless all have answered and fit together.
//
// With a [Former], nodes that share a peer list create the cluster themselves. They never create a second one while any
// listed node has its data, whether or not that node is reachable. Nodes that replace one Redis server may bring data:
// [Startup] and [CheckPeers] stop those that could serve it although a peer has other data. If a name leads to several
// nodes ([Identify]), an empty node waits, and a node with data disregards those of other clusters.
//
// Other packages make the connections (transport), prepare and activate a node (node), and change the cluster later
// (controller).
//
// # Concurrency
//
// [Create] holds no state. In each step it asks all nodes at once. A [Former] belongs to one goroutine.
package bootstrap
