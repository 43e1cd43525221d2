// Package reactor decides what a node does with each event: which part of the node gets a peer's message, what follows
// from each effect of a core, of the router and of the watch over the other nodes, and which cores must know.
//
//	peers ── Receive ──> core │ router │ watch ──effects──> Host, Core ──> Finished, Event ──> core │ router
//
// internal/node surrounds it with goroutines, disks, sockets and clocks, and internal/testbed/sim with a simulated
// world: both implement [Host], and [Core] for each core. So the simulator tests the code that ships.
//
// # Concurrency
//
// With [Locks], any goroutine may call any method of [Reactor] except RunPass, which belongs to the goroutine that
// drives the core. The lock of the watch is held while the effects of the watch are passed to the cores and the router.
// While the lock of the router is held, only the router and the fields that it guards are used.
package reactor
