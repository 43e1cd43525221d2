// Package channels has the subscriptions of a node's clients, and delivers published messages to them.
//
//	hub.Subscribe(channels.Channel, "news", client)
//	n := hub.Publish(channels.Channel, "news", []byte("hello"))
//
// Messages are not stored: a later subscriber does not get them. A [Broker] also sends them to the other nodes.
// A message that is published after [Broker.AwaitDelivery], through any node, follows those that were published before.
// Messages that are lost between two nodes are retransmitted, through a third node if necessary. If that is too late,
// their subscribers are notified.
//
// PUBLISH returns the number of subscribers in the cluster, and a script cannot wait for other nodes to tell it. So
// each node has the [Counts] of all nodes, which their [Exchange]s keep up to date.
//
// # Concurrency
//
// Any goroutine may use a [Hub] or a [Broker]. Publish calls [Subscriber.Push] and holds the lock for reading
// meanwhile: Push must not block and must not call the hub. [Exchange.Run] and [Broker.Maintain] each need a
// goroutine of their own.
package channels
