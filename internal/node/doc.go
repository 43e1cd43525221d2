// Package node runs the cores and the router: it has the goroutines, the log writers and the clocks around these pure
// state machines. internal/node/reactor decides what follows from their effects.
//
// A node with an empty data directory waits, and answers only administrators. Once package membership has made it a
// member, it runs one loop for each core. Features with their own state, such as backups and pub/sub, are components in
// the packages below this one. components.go wires them together.
//
//	clients ──── Run ────> router ──> inbox ──> core loop ──> log writer ──> disk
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
//	log relief       logWriter the same, during inline work  an empty queue, or the end of that work
//	clock, pulse     Node      tickers                       Stop
//	latency monitor  Node      a timer                       Stop
//	sync timer       syncTimer unsynced writes (everysec)    Stop, or a failed sync
//	flusher          flusher   flush requests and a ticker   Stop
//	reclaimer (3)    reclaimer timers                        Stop
//	access reports   Node      accesses to keys              Stop
//	those of the components: see their packages
//
// Strong reads of shards that this node leads need neither the router nor the cores: see router.LocalRead. They run on
// the caller's goroutine, or on that of the transport if another node forwards them, with the read leases that the
// cores store.
//
// docs/ARCHITECTURE.md lists the locks and their order.
package node
