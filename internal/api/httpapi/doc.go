// Package httpapi is the key-value store over HTTP, for curl and programs without a Redis client:
//
//	PUT    /v1/kv/{key}   stores the body; ETag in the answer is the revision
//	GET    /v1/kv/{key}   the value; HEAD works wherever GET does
//	DELETE /v1/kv/{key}
//	       /v1/json/{key}?path=           the same methods and PATCH, for a JSON document
//	GET    /v1/kv?prefix=&from=&to=       lists a range of records, in key order
//	DELETE /v1/kv?prefix=&from=&to=       deletes a range
//	GET    /v1/changes?after=             streams the changes of keys (CDC)
//	GET    /v1/indexes, /v1/index?name=   lists and describes search indexes
//	POST   /v1/search                     searches an index
//
// A key may contain any bytes, percent-encoded. Some keys cannot stand in a path: the empty one, "." and "..". They are
// given by a parameter, which works for any key: /v1/kv/?key=..
//
// If-Match and If-None-Match make a write conditional on the revision of the record. The shard compares and writes in
// one step, so this is a compare-and-set.
//
// Kata-Consistency says how fresh a read must be. Kata-Session is returned with each answer, and sent with the next
// request: reads then see what the client has written and read before. Answers say which node answered, at what
// consistency level, and how old the data may be. With an Idempotency-Key a write may be retried.
//
// An [API] is an http.Handler for the requests that [Owns] reports; admin serves it on the node's HTTP port. The routes
// are described in admin's openapi.json and in docs/reference/http.md.
//
// # Guarantees
//
//   - Any node answers for any key. Requests are forwarded within the cluster; clients are never redirected.
//   - A failure is a [Problem]: it says whether a write was applied, was not, or may have been.
//   - The values of all requests share a memory budget, and a request that does not fit is refused. A client that sends
//     or reads too slowly loses its own connection.
//   - One response of a strong listing in key order shows one snapshot, or says that it has lost that. Across
//     responses, a record that was there all the time is listed exactly once.
//
// It leaves to others: listening, and limits on connections and headers (admin); executing operations (the
// [Backend]: node, kv).
//
// # Concurrency
//
// All methods of API may be called from any goroutine. It starts none.
package httpapi
