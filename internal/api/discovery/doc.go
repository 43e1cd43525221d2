// Package discovery finds the port that a command needs, given any client port of a node.
//
// All three client ports answer the request "GET /healthz HTTP/1.0" with an HTTP response whose [Header] holds an
// [Announcement]: which port this is, and where the node's other ports are. The request carries no credentials, so it
// works for every ACL user and never counts as a failed authentication.
//
// A [Resolver] replaces an address only if the new one has answered as the same node or cluster. Behind a port mapping
// an announced address may belong to another server, which must receive neither commands nor passwords. In every other
// case the address is used as given: it may be a proxy, a Redis, or a node that is down.
//
// # Concurrency
//
// A Resolver may be used from any goroutine. [Resolver.ResolveAll] starts one goroutine for each address and waits for
// them.
package discovery
