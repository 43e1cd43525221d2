// Package sentinel serves the Redis Sentinel protocol, by which clients of a standalone Redis find a healthy node.
//
// The master is the plain port of the node that the cluster map names, so all sentinels agree without an election of
// their own. Package affinity chooses that node. No replicas are listed, because every node answers ROLE as a master.
//
// A sentinel that does not hear a majority of the nodes may have an outdated map. It closes the connection of a client
// that asks for the master or subscribes, which is the one signal after which every client tries the next sentinel.
//
// # Concurrency
//
//	goroutine   owner    receives                      ends
//	accept      Server   connections                   when Stop closes the listener
//	monitor     Server   changes of the cluster        at Stop
//	conn.serve  Server   commands and events           when its socket is closed
//	conn.read   Server   bytes from the client         when its socket is closed
package sentinel
