// Package localcluster runs a real cluster on this machine. Each node is a separate process, which can be killed,
// paused and started again. `katakv up`, the end-to-end tests and the benchmarks use it.
//
//	c, err := localcluster.Start(ctx, localcluster.Options{Binary: exe, Dir: dir})
//	if err != nil {
//		return err
//	}
//	defer c.Stop()
//	c.Nodes[1].Kill()
//
// The directory holds everything, and a later Start resumes the cluster in it:
//
//	DIR/cluster.json   the nodes and their addresses
//	DIR/lock           held while a Cluster uses the directory
//	DIR/node-N/data    a node's data directory
//	DIR/node-N/log     the node's log, to which each start appends
//	DIR/node-N/pid     the id of the node's process while it runs
//
// # Guarantees
//
//   - Start returns once every node answers and the nodes form a cluster. [Cluster.WaitReady] waits for leaders.
//   - No process outlives its Cluster. Stop ends all of them within a time limit, and they are killed if this
//     process dies.
//   - Ports are chosen once and kept: those from [Options].FirstPort on, or free ones. Free ones are below the range
//     that the kernel gives to outgoing connections, so that no connection can take the port of a node that is down.
//
// Other packages define what a node does (cmd/katakv serve) and create the cluster from nodes (bootstrap).
//
// # Concurrency
//
// All methods may be called from any goroutine; Options.OnEvent is called from several.
//
//	goroutine   owner     receives              ends
//	spawner     Cluster   processes to start    Stop; its thread is the parent that the kernel watches
//	waiter      Node      the end of a process  with the process
//	restarter   Cluster   a node that died      when it was started again, or Stop
//	gate        Cluster   connections of peers  Stop; two more for each connection, with it
package localcluster
