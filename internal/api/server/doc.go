// Package server serves the Redis protocol: it accepts connections, reads commands, hands operations to the node
// and writes replies. A [Server] is one listener with one behaviour:
//
//   - the cluster port (router.Redirect) is a node of a Redis Cluster: operations on shards led elsewhere are
//     answered MOVED, keys in different slots CROSSSLOT, and CLUSTER SLOTS, SHARDS and NODES show the map;
//   - the plain port (router.Forward) looks like one Redis server that holds every key.
//
// # The life of a pipeline
//
//	Transport ──> collector ──> dispatcher ──> Backend ──> encoder ──> output ──> Transport
//
// Consecutive data commands form one batch, bounded in number and bytes. Commands about the connection or the
// server stand between batches or are deferred, so each sees the effects of what was sent before it. The replies of
// everything that was read together leave in one write.
//
// Package sequencer decides which of these steps comes next, by its rules of order. The driver performs the steps.
// conn.go lists the parts of a connection, and handover.go explains which goroutine runs them.
//
// Control commands that use the state of the connection are answered here. The others belong to the packages below
// this one, which know nothing of batches; handlers.go wires them in.
//
// CLIENT commands reach the connections of other ports and nodes through [Clients].
//
// # Guarantees
//
//   - Replies come in the order of the commands, one each.
//   - A client costs its own connection only: input, output, idle memory and waiting are bounded by named
//     constants; a client that does not read is closed; a protocol error is answered, then closed.
//   - [Server.Stop] answers the batches that run, within a bound, then closes.
//   - A panic on a connection's goroutine closes that connection; see package panics.
//
// It leaves to others: encoding (resp), the table of commands (command), routing operations and limiting how many are
// in flight (the [Backend]: node, router).
//
// # Concurrency
//
// All methods of Server may be called from any goroutine. Config is read-only after [New].
//
//	goroutine    owner     receives             ends
//	accept loop  Server    connections          when the listener closes (Stop)
//	connection   Server    bytes of one client  at its end, an error, or Stop
//
// A connection's state belongs to the goroutine that runs its driver. Others reach only the parts in its conn.
package server
