// Package sentinel serves the Redis Sentinel protocol, by which clients of a standalone Redis find a healthy node.
//
// The master is the plain port of the node that the cluster map names, so all sentinels agree without an election of
// their own. Package affinity chooses that node.
//
// A sentinel abstains if it does not hear a majority of the nodes, since its map may be outdated, or if its cluster is
// a standby. It then closes a connection at the first command that is not diagnostic. A failed handshake is the one
// signal after which every client tries the next sentinel. An error reply would not do: Lettuce stays with that
// sentinel, and a Celery worker exits.
//
// # Design
//
//   - The protocol has its own port, because some clients check ROLE or send no password. The port is closed by
//     default, so that an upgrade causes no port conflict.
//   - The first master is the second node, because most clients listen only to the first sentinel. The master moves as
//     soon as a majority misses it: a needless move costs only reconnections.
//   - The map has each sentinel's address, so that restarted sentinels still list a peer that is down.
//   - Replicas are listed only for StackExchange.Redis. Every node's ROLE is master, which other clients reject in a
//     replica.
//   - A stopping master suspends writes, because go-redis resends unanswered ones on +switch-master.
//   - A kernel timer kills a hung master, without a second process. Only the master arms it, so pausing a whole cluster
//     kills one node at most.
//
// A failover needs the meta shard. A partitioned master disconnects even clients that accept stale reads, because it
// cannot tell which came through a sentinel.
//
// # Concurrency
//
//	goroutine   owner    receives                      ends
//	accept      Server   connections                   when Stop closes the listener
//	monitor     Server   changes of the cluster        at Stop
//	conn.serve  Server   commands and events           when its socket is closed
//	conn.read   Server   bytes from the client         when its socket is closed
package sentinel
