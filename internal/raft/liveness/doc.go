// Package liveness decides which other nodes are alive, from the answers to probes and from refused connections. It
// deals with nodes, not shards: however many shards two nodes share, they exchange one probe in each interval. Nodes
// that share none are asked only when there is a reason ([Watch.StartProbing]), so the cost does not grow with the
// cluster.
//
//	every ProbeInterval      Tick ── Probe{boot, sent} ──> partner
//	                                 peer ── ProbeAnswer{boot, sent} ──> Answer: it is alive, in that boot
//	no answer for Timeout    Tick    ── Verdict: suspect
//	a refused connection     Refused ── Verdict: suspect
//	an answer in a new boot  Answer  ── Verdict: suspect, then not suspect: the previous process has ended
//
// A verdict is a suspicion, not a proof: a firewall refuses connections to living nodes, too. Whoever acts on a verdict
// must stay correct when it is wrong. Verdicts start elections early, which Raft allows at any time; they never shorten
// a lease or the firm period of a lease grant.
//
// Answers to probes also confirm which version of a node's gossip the other has received (SetGossipVersion,
// GossipReceived). So gossip is sent again only to nodes that missed it.
//
// A process that was paused has received nothing meanwhile. It restarts the timeouts of all others before it suspects
// any. A process that keeps waiting for a CPU uses a longer timeout: on an overloaded machine all nodes answer late,
// although they are alive. Isolated pauses do not extend the timeout.
//
// The answer to a probe carries a lease grant: the answering node will not vote against leaders on the probing node for
// as long as its timeout. Leases rely only on the first FirmGrant of that time. A refused connection ends the rest. A
// majority of grants is a leader's lease, which saves a strong read its round trip. Leases assume that clocks run at
// nearly the same rate.
//
// # Trade-offs
//
// Raft's own timers are unsuitable. A failover within 300 ms needs too many heartbeats if each shard sends its own, and
// a paused process does not notice the ticks that it has missed.
//
// A failover waits for the grants to end, which takes up to 10 s on a CPU-starved node. Longer timeouts for all nodes
// would delay every failover. A separate thread for probes would starve too, or answer while the cores hang. Elections
// under full load, or high values of katakv_probe_gap_seconds, indicate that the timeouts are wrong.
//
// # Concurrency
//
// A Watch is plain data with one caller, like a core: events in, effects out. The caller passes the time.
package liveness
