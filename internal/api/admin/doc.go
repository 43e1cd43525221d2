// Package admin serves the HTTP port of a node: health, metrics, and JSON about the node and its cluster. The key-value
// API, /v1/kv, belongs to httpapi; admin gets it as a handler and serves it on the same port.
//
//	GET /healthz       the process lives
//	GET /readyz        200 if the node is in a cluster and its replicas have the latest writes, or 503 and the reason
//	GET /metrics       Prometheus text
//	GET /openapi.json  what this port answers, data included, in OpenAPI 3.1
//	GET /v1/node       this node: identity, addresses, version, size of its data
//	GET /v1/cluster    the cluster map as this node knows it, with leaders and problems
//	POST /v1/cluster/plan   what a change of the cluster would do: moves and risks
//	POST /v1/cluster/apply  has the cluster changed
//	GET /v1/replicas   every replica on this node: term, leader, applied index
//	GET /v1/load       what this node did since it started: operations, latencies, disk
//	GET /v1/watch      changes of the cluster, and the load of all nodes, as a stream of events
//	GET /v1/history    metrics of the last hour
//	GET /v1/events     recent elections, moves, setting changes and problems
//	GET /v1/locate     where a key lives, and its revision on each replica
//	GET /v1/checksums  a checksum of each replica's state and the index it was taken at
//	GET /v1/audit      result of the last audit of a shard
//
// GET /console/ is the web console. It uses only the routes above.
//
// Some routes are also served through the Redis port (tunnel.go), and to other nodes through the peer port (relay.go).
// Those requests need the same permissions.
//
// Errors are an httpapi.Problem, with the status of its code:
//
//	{"code":"loading","message":"...","outcome":"not-applied"}
//
// # Guarantees
//
// A client costs its own connection only: headers, bodies, connections and time are bounded by named constants.
// Only httpapi, the POST routes and /v1/session change anything. Web pages of other origins cannot use a browser to
// change anything here.
//
// It leaves to others: the data (httpapi), the information it shows (the [Backend]: node), users and their permissions
// (auth, access).
//
// # Concurrency
//
// All methods of Server may be called from any goroutine.
//
//	goroutine    owner     receives             ends
//	serve        Server    connections          when the listener closes (Stop)
//	observer     Server    a timer              Stop
//	recorder     Server    a ticker             Stop
//	connection   net/http  requests             at its end, a time limit, or Stop
//	session      request   a timer              with its request, which it cancels if the login session ends
//	question     whoever   one node's answer    with the answer, or a time limit; whoever asked waits for it
package admin
