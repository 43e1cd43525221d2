// Package tlsconfig provides TLS for a node's ports and for its connections to other nodes.
//
//	keeper, err := tlsconfig.Open(tlsconfig.Files{Cert: "node.crt", Key: "node.key", CA: "ca.crt"}, logger)
//	listener := tlsconfig.Listen(tcp, tlsconfig.Port{Keeper: keeper, Mode: tlsconfig.Prefer, Nodes: true})
//	conn, err := keeper.Dial(ctx, tlsconfig.Prefer, "10.0.0.2:7100", dialTCP) // another node
//
// With [Require] no connection works without TLS. [Prefer] does not protect against an attacker who can change network
// traffic: it accepts connections with and without TLS, and connects without TLS to nodes that do not support it. It
// exists so that a running cluster can be changed to TLS node by node, with the same addresses and no failed request. A
// connection that begins with the byte 0x16 speaks TLS. Nodes dial with TLS first, and again without it if the peer has
// none, but never because a certificate was refused. Package socket buffers the output of crypto/tls, so that a write
// need not block.
//
// Between nodes, both sides need a certificate of the authority that is valid for servers and for clients. The
// certificate of the accepting node must also have the name that was dialled. Certificates of clients are valid for
// clients only, and the ports for nodes refuse them. There are no revocation lists: only a new CA locks out a stolen
// certificate.
//
// A [Keeper] reads its files again when [Keeper.Refresh] is called, and loads them once two reads in a row are equal.
// If the new files cannot be used, the old ones stay in use.
//
// # Cluster secret
//
// Certificates are too much work for three containers, and force TLS on the clients. A [Secret] gives nodes the same
// mutual TLS, with a CA that is derived from a secret that they share. A single node's access cannot be revoked.
//
//   - The Ed25519 seed of the root CA is HKDF-SHA-256 of the secret, without salt and with the info "katakv cluster
//     secret CA v1".
//   - Each process generates an intermediate CA, which the roots of all its secrets sign. A rotation thus takes two
//     rolling restarts instead of three.
//   - Every certificate names peer.katakv.invalid. As SNI, that name selects the secret on a port that still accepts
//     node certificates.
//   - The secret is not reloaded, because only a restart closes the connections that a removed secret has
//     authenticated.
//
// # Concurrency
//
// Everything may be used from any goroutine. Accept does not wait for clients: the first Read of an accepted connection
// detects the protocol and makes the handshake.
//
// Locks: a conn holds its mutex during the handshake, and while it takes that of its listener to log a refusal. The
// listener's mutex is never held while another one is taken.
package tlsconfig
