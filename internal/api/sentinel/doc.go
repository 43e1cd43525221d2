// Package sentinel serves the Redis Sentinel protocol, by which clients of a standalone Redis find a healthy node.
//
// The master is the plain port of the node that the cluster map names, so all sentinels agree without an election of
// their own. Package affinity chooses that node.
//
// A sentinel abstains if it does not hear a majority of the nodes, since its map may be outdated, or if its cluster is
// a standby. It then closes a connection at the first command that is not diagnostic. A failed handshake is the one
// signal after which every client tries the next sentinel.
//
// # Concurrency
//
//	goroutine   owner    receives                      ends
//	accept      Server   connections                   when Stop closes the listener
//	monitor     Server   changes of the cluster        at Stop
//	conn.serve  Server   commands and events           when its socket is closed
//	conn.read   Server   bytes from the client         when its socket is closed
package sentinel
