// Package transport carries wire messages between nodes over long-lived TCP connections.
//
//	t := transport.New(transport.Config{Identity: me, Listener: l, Resolve: addresses, Handler: node})
//	t.Start()
//	ok := t.Send(to, message) // never blocks; false: the message will not arrive
//	...
//	t.Stop()
//
// For each peer and class there is one connection in each direction, opened by the side that sends on it. So a large
// value never delays a heartbeat, and a peer that stops reading delays no other: its queue fills, and Send returns
// false. All messages that wait for one connection are written with one system call.
//
// # Guarantees
//
//   - Messages of one class to one node arrive in the order of Send, or not at all. After a connection breaks some
//     are missing; no message arrives twice.
//   - A connection carries messages only after a handshake in which both sides have checked cluster and node ids, and
//     Admit has accepted the other. If the [Guard] requires it, both have also proved that they have the cluster key.
//   - Memory is bounded: for sending by the queue limits; for receiving by one frame for each of a bounded number of
//     connections, whose buffer grows only as bytes arrive.
//   - A frame with a wrong checksum, or one that cannot be decoded, closes its connection.
//   - [Handler.PeerUp] and [Handler.PeerDown] alternate for each node and class. Messages that Send accepted before
//     PeerDown may be lost, unless they were answered.
//
// # Administration
//
// A connection may instead be for administration, with requests and answers in turn. It needs no cluster id, so that
// nodes that wait for a cluster can be asked; see [Client.Ask] and [Handler.Admin].
//
// TLS is added by [Config].Listener and [Config].Dial: see package tlsconfig. Connections that TLS refuses are logged
// like others.
//
// # Authentication
//
// A peer can read and change everything, and most users set a password but no cluster secret or certificates. So the
// handshake (authenticate.go) requires a credential whenever the default user cannot run ACL SETUSER without a
// password.
//
//   - Members prove the cluster key to each other, by a TLS handshake with a CA that is derived from it. The key is
//     random, and is in the cluster map from the cluster's creation or upgrade. So a node that is down while the
//     password is set or changed can return.
//   - A node without the key sends a user's password, and gets the map when it joins. Wrong passwords are throttled.
//     Nothing is derived from the password, which could then be guessed offline.
//   - Admin requests between members stay within that TLS session, because their answers contain the key. Raft traffic
//     bypasses it, and so has no extra cost.
//   - Without a credential, a process gets only a node's ids, addresses and version, which it needs to decide what to
//     do.
//
// Like a client's password without TLS, this does not resist an attacker who can read or change network traffic, or who
// poses as a member to a joining node. The key is never replaced, so whoever had full access before the password was
// set may have kept it. A cluster secret or certificates have neither weakness.
//
// # Concurrency
//
// Every method of Transport may be called from any goroutine, also from within a Handler, except that a Handler must
// not call Stop. All goroutines belong to one group, which Stop waits for:
//
//	goroutine              owner      receives                        ends
//	acceptor               Transport  new connections                 Stop
//	inbound, one a         acceptor   frames; calls Receive or Admin  its connection breaks, is replaced; Stop
//	  connection
//	sender, one a node     Transport  its queue; calls PeerUp/Down    the node's address is gone; Stop
//	  and class
//	watcher, one a sender  sender     nothing but the end             its connection breaks; Stop
//
// Locks: Transport.mu (tables), sender.mu (one queue), refusals.mu. None is held while another is taken, nor during a
// send, a callback or a wait.
package transport
