// Package tlsconfig provides TLS for a node's ports and for its connections to other nodes.
//
//	keeper, err := tlsconfig.Open(tlsconfig.Files{Cert: "node.crt", Key: "node.key", CA: "ca.crt"}, logger)
//	listener := tlsconfig.Listen(tcp, tlsconfig.Port{Keeper: keeper, Mode: tlsconfig.Prefer, Nodes: true})
//	conn, err := keeper.Dial(ctx, tlsconfig.Prefer, "10.0.0.2:7100", dialTCP) // another node
//
// With [Require] no connection works without TLS. [Prefer] does not protect against an attacker who can change network
// traffic: it accepts connections with and without TLS, and connects without TLS to nodes that do not support it. It
// exists so that a running cluster can be changed to TLS node by node.
//
// Between nodes, both sides need a certificate of the authority that is valid for servers and for clients. The
// certificate of the accepting node must also have the name that was dialled. Certificates of clients are valid for
// clients only, and the ports for nodes refuse them.
//
// A [Secret] replaces certificate files between nodes: its CA is derived from a secret that they share.
//
// A [Keeper] reads its files again when [Keeper.Refresh] is called. If the new files cannot be used, the old ones stay
// in use.
//
// # Concurrency
//
// Everything may be used from any goroutine. Accept does not wait for clients: the first Read of an accepted connection
// detects the protocol and makes the handshake.
//
// Locks: a conn holds its mutex during the handshake, and while it takes that of its listener to log a refusal. The
// listener's mutex is never held while another one is taken.
package tlsconfig
