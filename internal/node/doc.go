// Package node runs the cores and the router: it has the goroutines, the log writers and the clocks around these pure
// state machines. internal/node/machine decides what follows from their effects.
//
// A node with an empty data directory waits, and answers only administrators. It becomes a member
// when a cluster is created (see bootstrap.go) or when it joins one (see join.go). From then on it runs one loop for
// each core.
//
//	clients ── Execute ──> router ──> inbox ──> core loop ──> log writer ──> disk
//	                         ^                   │  │  ^            │
//	                         └── completions ────┘  │  └─ durable ──┘
//	peers ─── transport ────────────────────────────┴──> transport ──> peers
//
// # Concurrency
//
// Every exported method may be called from any goroutine.
//
//	goroutine        owner     receives                      ends
//	core loop i      coreLoop  its inbox                     Stop, or a failure of the node
//	log writer i     logWriter its queue                     Stop, or a failed write
//	clock, pulse     Node      tickers                       Stop
//	latency monitor  Node      a timer                       Stop
//	flusher          flusher   flush requests and a ticker   Stop
//	snapshot sender  senders   acknowledgements              end of stream, Stop
//	snapshot stager  receiver  chunks                        end of stream, Stop
//	transport's own  transport                               Stop
//
// Strong reads of shards that this node leads need neither the router nor the cores: see router.LocalRead. They run on
// the caller's goroutine, or on that of the transport if another node forwards them, with the read tickets that the
// cores store.
//
// Locks: routerMu (the router), watchMu (the watch over other nodes), and those of the inboxes and queues. A goroutine
// holds only one of them at a time, and does not send or wait meanwhile. watchMu is the exception: it is held until the
// results of the watch are in the queues of the cores and the connections, so that nothing else comes in between.
package node
