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
// # Automatic formation
//
// An empty node cannot tell a first start from a lost volume, and a second cluster behind the same Service would split
// the writes. So a [Former] follows these rules, with no file or message type of its own:
//
//   - Every peer must answer, and none may be active. A majority of empty nodes proves nothing about the silent ones.
//   - Only the first peer creates, because two creators could prepare different maps.
//   - The list has all nodes, and an unlisted node refuses to start. The data may live on later nodes when all founders
//     lose their volumes.
//   - A node prepares only a map that equals its own list, which the first peer may have read before the cluster grew.
//   - All nodes check the map, including settings and password, before any prepares. A prepared node is bound to its
//     map, so a corrected configuration would not help.
//   - The Helm chart keeps the list in a ConfigMap, so scaling restarts no pod, and a pod with a new volume reads the
//     current list.
//   - A wiped node joins under a new id.
//
// One unschedulable pod blocks the first start. A member that is dropped from the list, or that joined with --join, is
// not asked. kubectl scale cannot add nodes: autoscaling would need a record in the Kubernetes API instead of the
// complete list, and permissions for it.
//
// # Single nodes with data
//
// A cluster of one node needs no quorum, so Raft cannot keep it from serving the wrong data. [Startup] therefore asks
// the peers before the node opens its data.
//
//   - The node finds its own entry by a random name, because addresses mean nothing behind aliases and port mappings.
//   - A cluster of one node does not wait for silent peers: adding the list must not take the service down. So a copy
//     from before the cluster grew serves old data until it reaches a newer node. Once it has met other data, it does
//     wait, or the two would take turns serving.
//   - Members of a replicated cluster ignore a stray single node, so one wrong volume cannot stop the majority.
//   - A snapshot founds no cluster without KATAKV_ADOPT, since that would hide the loss of later writes.
//
// # Concurrency
//
// [Create] holds no state. In each step it asks all nodes at once. A [Former] belongs to one goroutine.
package bootstrap
