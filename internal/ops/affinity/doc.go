// Package affinity decides which nodes serve the clients that know only one address.
//
//   - The master is the node that the sentinels name. [PlanMaster] replaces it when it is silent, slow, stopping or
//     drained.
//   - The preferred node leads every shard that it can, because most requests arrive at its plain port. Each node
//     measures its own load with a [Meter] and gossips it; the controller gives all loads to a [Policy].
//
// Both are recorded in the cluster map. Neither affects correctness: every node serves every key.
//
// From the same reports, a [Shutdown] decides when a node can stop without costing a quorum, [Serving] whether it
// accepts clients, and [Tolerance] whether the cluster can survive a failure.
//
// # Leaders follow the clients
//
// With one address and evenly spread leaders, two thirds of all requests are forwarded. For a read, that hop costs more
// than the read. So high CPU use alone does not spread the leaders either.
//
//   - The preferred node overrides a shard's planned leader, and does not replace it. So one change of the map moves
//     all leaders, and returning to the even spread needs no plan. Each change invalidates a saved plan, though.
//   - The meta shard does not follow, because a new leader there would restart the controller's backoff.
//   - Under constant writes no follower has the whole log, so a leader also transfers to one that lags slightly.
//
// The loss of the preferred node interrupts all its shards, and the next leader has a cold cache. Replicas do not
// follow, so larger clusters still forward. The policy is wrong for a workload that repeatedly logs "leaders move", or
// is faster with leader-placement=even.
//
// # Quorum protection at shutdown
//
// Kubernetes's StatefulSet controller ignores the disruption budget. Rolling back a paused update even deletes all
// running pods, which looks like an uninstall to them. So after SIGTERM, a node keeps voting until [Shutdown] finds it
// dispensable. Nodes that stop concurrently take turns through confirmed gossip. The rest of the shutdown has a time
// limit, so that a hung node does not use up the chart's grace period of one day. When no running node stays, each asks
// the API server whether this is an uninstall: see package kubernetes.
//
// A pod's deletion cannot be undone, so a waiting pod gets new clients only if the Service has no other. These
// alternatives do not suffice:
//
//   - podManagementPolicy: OrderedReady is immutable, and the first pod cannot become ready alone.
//   - maxUnavailable needs a feature gate, and does not cover scale-downs.
//   - Helm hooks and lookup check once, and other tools skip them.
//   - An admission policy needs Kubernetes 1.30 and cluster-wide permissions, so it is optional.
//   - An operator is another component, with write permissions. By evicting pods, it would cover most of the remaining
//     cases that docs/reference/helm-chart.md lists.
//
// # Concurrency
//
// None: the package is pure, and each value has one caller.
package affinity
